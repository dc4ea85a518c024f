// `npm run pack -- DIR` writes the tarball of `raftkv`, and one for each package that it consists of.
import { cpSync, existsSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { basename, join, relative, resolve } from "node:path";
import { BUNDLE, PAGE, PAGE_SOURCES } from "../build.mjs";
import { withLock } from "../checkout/lock.mjs";
import { makeReady } from "../checkout/ready.mjs";
import { findPnpm, manifestOf } from "../install.mjs";
import { withProgress } from "../progress.mjs";
import { MANUAL, removeDeadLinks } from "./pages.mjs";
import { codeFiles, makeImportsRelative, packagesIn, partsIn } from "./parts.mjs";
import { Failure, inTemporaryFolder, interruptible, step, userEnvironment } from "./steps.mjs";

/** These fields are needed only in the checkout and for installs from git. */
const NOT_PACKED = ["scripts", "devDependencies", "bundleDependencies", "overrides", "packageManager"];

/** `@raftkv/cli` -> `raftkv-cli-1.2.3.tgz`, as npm and pnpm name it. */
export function tarballName({ name, version }) {
  return `${name.replace("@", "").replace("/", "-")}-${version}.tgz`;
}

/** Returns a message for each file that the tarball lacks or should not have. */
export function tarballProblems(manifest, files) {
  const name = tarballName(manifest);
  const entries = Object.values(manifest.exports).flatMap((to) =>
    typeof to === "string" ? to : Object.values(to),
  );
  const wanted = ["README.md", "LICENSE", ...entries, ...Object.values(manifest.bin ?? {})];
  const missing = wanted.map((path) => join(path)).filter((path) => !files.includes(path));
  const unwanted = files.filter((file) =>
    /\.map$|\.tsbuildinfo$|^(?:packages\/[^/]+\/)?(?:src|test|dist-test|node_modules)\/|\.test\./.test(file),
  );
  return [
    ...missing.map((path) => `${name} has no ${path}`),
    ...unwanted.map((path) => `${name} has ${path}`),
  ];
}

/** Lays out the package `raftkv` in the folder `to`, from the compiled checkout in `root`. */
export function layOut(root, to) {
  const files = partsIn(root).flatMap((part) => [join(part.folder, "package.json"), ...codeFiles(part)]);
  const page = existsSync(join(root, PAGE_SOURCES)) ? [PAGE] : [];
  for (const file of [...files, ...[BUNDLE, ...page, ...MANUAL, "LICENSE"].map((path) => join(root, path))])
    cpSync(file, join(to, relative(root, file)), { recursive: true });
  const fields = Object.entries(manifestOf(root)).filter(([field]) => !NOT_PACKED.includes(field));
  writeFileSync(join(to, "package.json"), `${JSON.stringify(Object.fromEntries(fields), null, 2)}\n`);
  makeImportsRelative(to);
  removeDeadLinks(to);
}

async function lookInto(manifest, folder) {
  const tarball = join(folder, tarballName(manifest));
  const listed = (await step(["tar", "--list", "--gzip", "--file", tarball])).trim().split("\n");
  const problems = tarballProblems(
    manifest,
    listed.map((file) => file.replace(/^package\//, "")),
  );
  if (problems.length > 0) throw new Failure(problems.join("\n"));
  return tarball;
}

async function packRaftkv(to) {
  await inTemporaryFolder(async (cwd) => {
    layOut(".", cwd);
    await step(["npm", "pack", "--silent", "--pack-destination", to], { cwd, env: userEnvironment() });
  });
  return lookInto(manifestOf("."), to);
}

/** Resolves with the paths of all tarballs. The tarball of `raftkv` is first. */
async function packAll(to) {
  const pnpm = await findPnpm();
  if (pnpm.code !== 0) throw new Failure("error: the parts cannot be packed without pnpm");
  const published = packagesIn(".").filter(({ manifest }) => manifest.private !== true);
  const filters = published.flatMap(({ folder }) => ["--filter", `./packages/${basename(folder)}`]);
  await step([...pnpm.command, "--recursive", ...filters, "pack", "--pack-destination", to]);
  const tarballs = [await packRaftkv(to)];
  for (const { manifest } of published) tarballs.push(await lookInto(manifest, to));
  return tarballs;
}

/** Machines are upgraded with `DIR/*.tgz`, so a folder must not hold two versions. */
function refuseOtherVersions(folder) {
  const ending = `-${manifestOf(".").version}.tgz`;
  const other = readdirSync(folder).find(
    (name) => /^raft(?:kv|-ts)-.*\.tgz$/.test(name) && !name.endsWith(ending),
  );
  if (other !== undefined)
    throw new Failure(
      `error: ${join(folder, other)} is of another version: remove it, or name another folder`,
    );
}

export async function packPackages(args) {
  if (args.length !== 1 || args[0] === "" || args[0].startsWith("-")) {
    console.error("error: name one folder for the tarballs: npm run pack -- DIR");
    return 2;
  }
  const to = resolve(process.env.INIT_CWD ?? ".", args[0]);
  try {
    mkdirSync(to, { recursive: true });
    refuseOtherVersions(to);
    return await withLock("`npm run pack`", async () => {
      const code = await makeReady({ productOnly: true, types: "declared" });
      if (code !== 0) return code;
      return interruptible(async () => {
        console.log((await withProgress("packing", () => packAll(to))).join("\n"));
        return 0;
      });
    });
  } catch (error) {
    if (!(error instanceof Failure) && error.syscall === undefined) throw error;
    console.error(error instanceof Failure ? error.message : `error: ${error.message}`);
    return 1;
  }
}
