import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import {
  chmodSync,
  existsSync,
  lstatSync,
  mkdirSync,
  readFileSync,
  readdirSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { dirname, join, relative, resolve } from "node:path";
import { STATE, ifWritable, runUnderLock } from "./checkout/lock.mjs";
import { withProgress } from "./progress.mjs";

/** This file holds the machine and the fingerprint of the last install. It is missing until that install ends. */
const RECORD = join("node_modules", ".raftkv-install");
/** pnpm writes these files once the packages are in place. The second is the part of the lockfile that it installed. */
const PNPM_RECORD = join("node_modules", ".modules.yaml");
const PNPM_LOCKFILE = join("node_modules", ".pnpm", "lock.yaml");
/** npm and yarn leave these files in a node_modules that they have changed. */
const FOREIGN_MARKS = [".package-lock.json", ".yarn-integrity"].map((name) => join("node_modules", name));
/** The parent folders of packages, and the other packages. These must match pnpm-workspace.yaml. */
const PACKAGE_PARENTS = ["packages", "tests"];
const PACKAGES = [".", "bench"];
const SHELL_SCRIPTS = [".ci/run", "contrib/systemd/install.sh", "tests/certificates/make.sh"];

/** These settings silence warnings about the user's configuration, and fail fast if the registry is unreachable. */
const NPM_SETTINGS = {
  npm_config_loglevel: "error",
  npm_config_update_notifier: "false",
  npm_config_fetch_retry_mintimeout: "1000",
  npm_config_fetch_retry_maxtimeout: "5000",
};
/** Flags of the user's command, as in `npm pack --dry-run`, arrive as variables and must not affect the install. */
const USER_FLAGS = /^npm_config_(?:dry_run|global|install_links|json|location|omit|production)$/;

export function packageFolders() {
  const found = [...PACKAGES];
  for (const parent of PACKAGE_PARENTS) {
    for (const name of readdirSync(parent)) found.push(join(parent, name));
  }
  return found.filter((folder) => existsSync(join(folder, "package.json"))).sort();
}

export function manifestOf(folder) {
  return JSON.parse(readFileSync(join(folder, "package.json"), "utf8"));
}

const manifests = () => [
  "pnpm-workspace.yaml",
  ...packageFolders().map((folder) => join(folder, "package.json")),
];

/** Native libraries fit one kind of machine, and a host may share its checkout with a container. */
function machine() {
  // A report would otherwise look up the name of every socket's address.
  process.report.excludeNetwork = true;
  const libc = process.report.getReport().header.glibcVersionRuntime === undefined ? "" : "-glibc";
  return `${process.platform}-${process.arch}${libc}`;
}

/** Returns a hash of the files that determine the result of an install. */
function fingerprint() {
  const hash = createHash("sha256");
  for (const file of ["pnpm-lock.yaml", ...manifests()])
    hash.update(`${file}\0`).update(readFileSync(file)).update("\0");
  return hash.digest("hex");
}

function pinnedPnpm() {
  return /^pnpm@([^+]+)/.exec(manifestOf(".").packageManager ?? "")?.[1] ?? null;
}

/** Runs npm or pnpm, and shows what it printed only if it fails. Resolves with its exit code. */
async function runInstaller([program, ...args]) {
  const output = [];
  const inherited = Object.entries(process.env).filter(([name]) => !USER_FLAGS.test(name));
  const env = { ...Object.fromEntries(inherited), ...NPM_SETTINGS };
  const code = await runUnderLock(program, args, { env, onOutput: (chunk) => output.push(chunk) });
  if (code === 0 || code > 128) return code;
  process.stderr.write(Buffer.concat(output));
  console.error(
    "error: the dependencies could not be installed. The first run needs the npm registry: `npm ping` says " +
      "whether it can be reached. Afterwards no network is needed.",
  );
  return code;
}

/** Installs packages with npm into a folder of their own, and resolves with an exit code. The caller holds the lock. */
export function installInto(prefix, specs) {
  const flags = ["--prefer-offline", "--ignore-scripts", "--no-audit", "--no-fund"];
  return runInstaller(["npm", "install", "--prefix", prefix, ...flags, ...specs]);
}

/**
 * Resolves with the command of the pinned pnpm and an exit code. If that version is not on the PATH, it is installed into
 * the checkout. npx is not used, because it would cache a truncated download forever.
 */
export async function findPnpm() {
  const version = pinnedPnpm();
  if (version === null) {
    console.error('error: package.json must pin pnpm, as in "packageManager": "pnpm@X.Y.Z"');
    return { command: [], code: 2 };
  }
  const prefix = resolve(STATE, "pnpm", machine());
  // Until its install script has run, pnpm's command lacks a `#!` line, and macOS and musl refuse to start it.
  const fetched = [process.execPath, join(prefix, "node_modules", "pnpm", "bin", "pnpm.mjs")];
  const isPinned = ([program, ...args]) =>
    spawnSync(program, [...args, "--version"], { encoding: "utf8" }).stdout?.trim() === version;
  const found = [fetched, ["pnpm"]].find(isPinned);
  if (found !== undefined) return { command: found, code: 0 };
  rmSync(dirname(prefix), { recursive: true, force: true });
  return { command: fetched, code: await installInto(prefix, [`pnpm@${version}`]) };
}

function linkCommand(link) {
  mkdirSync(join(link, ".."), { recursive: true });
  rmSync(link, { force: true });
  symlinkSync(relative(dirname(link), manifestOf(".").bin.raftkv), link);
}

/** A ZIP file may have lost the run bits, and turned the link into a plain file. */
function repairPrograms() {
  for (const path of [manifestOf(".").bin.raftkv, ...SHELL_SCRIPTS].filter(existsSync)) {
    const { mode } = statSync(path);
    if ((mode & 0o100) === 0) chmodSync(path, mode | 0o111);
  }
  const link = join("bin", "raftkv");
  if (lstatSync(link, { throwIfNoEntry: false })?.isSymbolicLink() !== true) linkCommand(link);
}

function recordInstall() {
  // pnpm links only the commands of dependencies, and `raftkv` belongs to the root package itself.
  linkCommand(join("node_modules", ".bin", "raftkv"));
  writeFileSync(RECORD, `${machine()} ${fingerprint()}`);
}

/** Records a complete install that the user has made with pnpm, so that no second one follows. */
function adoptUsersInstall() {
  const writtenMs = (path) => statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0;
  if (writtenMs(PNPM_RECORD) <= writtenMs(RECORD) || !existsSync(PNPM_LOCKFILE)) return;
  const isComplete =
    manifests().every((file) => writtenMs(file) <= writtenMs(PNPM_RECORD)) &&
    readFileSync(PNPM_LOCKFILE).equals(readFileSync("pnpm-lock.yaml"));
  if (isComplete) recordInstall();
  else if (existsSync(RECORD)) writeFileSync(RECORD, `${machine()} partial`);
}

/** Installs the lockfile's packages if necessary, and resolves with an exit code. The caller holds the lock. */
export async function install() {
  ifWritable(repairPrograms);
  ifWritable(adoptUsersInstall);
  const [installedOn, installed] = existsSync(RECORD) ? readFileSync(RECORD, "utf8").split(" ") : [];
  // Another package manager puts its own versions over pnpm's links, and pnpm does not notice.
  const isTrusted = installedOn === machine() && !FOREIGN_MARKS.some((mark) => existsSync(mark));
  if (isTrusted && installed === fingerprint()) return 0;
  console.error("installing dependencies …");
  return withProgress("installing", async () => {
    const pnpm = await findPnpm();
    if (pnpm.code !== 0) return pnpm.code;
    // pnpm's record goes first, so that a half-removed install is not taken for the user's.
    const untrusted = [PNPM_RECORD, ...packageFolders().map((folder) => join(folder, "node_modules"))];
    for (const path of isTrusted ? [] : untrusted) rmSync(path, { recursive: true, force: true });
    if (isTrusted) rmSync(RECORD);
    // Otherwise pnpm would prompt before it replaces a node_modules from another version or configuration.
    const args = ["install", "--frozen-lockfile", "--config.confirmModulesPurge=false"];
    // The root's `prepare` script has nothing to do for pnpm in a checkout.
    const code = await runInstaller([...pnpm.command, ...args, "--ignore-scripts"]);
    if (code !== 0) return code;
    recordInstall();
    return 0;
  });
}
