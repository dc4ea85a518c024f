// .ci/run calls this file to run the documented commands. The last line is always `N passed, N failed`.
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { delimiter, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { FORWARDED, run } from "./child.mjs";
import { inTemporaryFolder } from "./package/steps.mjs";
import { PROGRAMS } from "./programs.mjs";
import { TEST_COMMAND } from "./readme/readme.mjs";
import { sumUp } from "./test.mjs";

/** The parts, in their order. The workflow runs each as a job of its own, with `.ci/run NAME`. */
const PARTS = {
  quick: TEST_COMMAND,
  lint: "npm run lint",
  docs: "npm run docs",
  tests: "npm run test:ci",
};
/** The scheduled parts, which take arguments, as in `.ci/run long --share 1/4` and `.ci/run check crash`. */
const SCHEDULED = { long: "npm run test:long --", check: "npm run check --" };
const [part, ...partArgs] = process.argv.slice(2);
/** The Debian packages of the programs that some tests need, and of those that only the full checks need. */
const PACKAGES = {
  strace: "strace",
  curl: "curl",
  nginx: "nginx",
  etcd: "etcd-server",
  etcdctl: "etcd-client",
  chromium: "chromium",
  promtool: "prometheus",
  gunicorn: "gunicorn",
  bindfs: "bindfs",
  ...(part === "check" && {
    debootstrap: "debootstrap",
    haproxy: "haproxy",
    ip: "iproute2",
    virtualenv: "virtualenv python3-venv",
  }),
};
/** The conda-forge packages of the programs that Debian lacks, or has in too old a version. */
const CONDA_PACKAGES = {
  weed: "seaweedfs",
  ...(part === "check" && { go: "go-nocgo", kubelet: "kubernetes", rclone: "rclone" }),
};

process.chdir(fileURLToPath(new URL("..", import.meta.url)));
const totals = { passed: 0, skipped: 0, failed: [] };
let isInterrupted = false;
// `run` forwards the signal to the command, whose exit code may not show the interruption.
for (const signal of FORWARDED) process.on(signal, () => (isInterrupted = true));

const has = (program) => spawnSync(program, ["--version"]).error === undefined;

/** Installs into the checkout, whose programs come last on the PATH. */
async function installFromConda() {
  const prefix = resolve(".checkout", part === "check" ? "check-programs" : "s3-server");
  process.env.PATH += delimiter + resolve(prefix, "bin");
  const missing = Object.keys(CONDA_PACKAGES).filter((program) => !has(program));
  if (missing.length === 0) return;
  const names = missing.map((program) => CONDA_PACKAGES[program]);
  const args = ["create", "--yes", "--quiet", "--prefix", prefix, "--channel", "conda-forge", ...names];
  if (process.env.CI === "true" && has("micromamba") && (await run("micromamba", args)) === 0) return;
  console.error(`not installed: ${missing.join(", ")}; the tests that need them are skipped`);
}

async function installPrograms() {
  const missing = Object.keys(PACKAGES).filter((program) => !has(program));
  if (missing.length === 0) return;
  const names = missing.map((program) => PACKAGES[program]).join(" ");
  const command = `apt-get update && apt-get install --yes --no-install-recommends ${names}`;
  const mayInstall = process.env.CI === "true" && process.getuid() === 0 && has("apt-get");
  const chunks = [];
  if (mayInstall && (await run("sh", ["-c", command], { onOutput: (chunk) => chunks.push(chunk) })) === 0)
    return;
  process.stderr.write(Buffer.concat(chunks));
  console.error(`not installed: ${missing.join(", ")}; the checks that need them are skipped`);
}

/** Adds the totals that a command has counted. A command that counts nothing is one check. */
async function check(command, more, folder) {
  const [program, ...args] = [...command.split(" "), ...more];
  console.log(`\n$ ${program} ${args.join(" ")}`);
  const [path, startMs] = [join(folder, "totals.json"), performance.now()];
  const code = await run(program, args, { env: { ...process.env, RAFTKV_TEST_TOTALS: path } });
  const counted = existsSync(path) ? JSON.parse(readFileSync(path, "utf8")) : { passed: code === 0 ? 1 : 0 };
  const { passed, skipped = 0, failed = [] } = counted;
  if (code !== 0 && failed.length === 0)
    failed.push({ title: command, error: `it ended with ${code}; see above` });
  totals.passed += passed;
  totals.skipped += skipped;
  totals.failed.push(...failed);
  console.log(`${command} took ${Math.round((performance.now() - startMs) / 1000)} s`);
}

try {
  await import("./node-version.mjs");
  const isScheduled = Object.hasOwn(SCHEDULED, part);
  const named = isScheduled ? SCHEDULED[part] : PARTS[part];
  const isKnown =
    part === "check" ? Object.hasOwn(PROGRAMS.check, partArgs[0]) : part === undefined || named !== undefined;
  const isShare = part === "long" && partArgs[0]?.startsWith("--share");
  // Other arguments could print a help text, which ends with 0 and would count as a pass.
  const areArgsRight = part === "check" ? !partArgs.includes("--help") : isShare || partArgs.length === 0;
  if (!isKnown || !areArgsRight)
    throw new Error("usage: .ci/run [quick | lint | docs | tests | long [--share K/N] | check NAME]");
  await Promise.all([installPrograms(), installFromConda()]);
  // Nothing else tests the console's page, so in CI a missing browser is a failure.
  if (process.env.CI === "true") process.env.RAFTKV_TEST_NEEDS_BROWSER = "1";
  // A merge is no lottery, whatever the caller's shell has exported.
  if (!isScheduled) delete process.env.RAFTKV_SEED;
  // Each part runs even if an earlier one has failed. Only a signal stops the run early.
  for (const command of named === undefined ? Object.values(PARTS) : [named])
    if (!isInterrupted) await inTemporaryFolder((folder) => check(command, partArgs, folder));
  if (isInterrupted) totals.failed.push({ title: ".ci/run", error: "a signal has ended it" });
} catch (error) {
  totals.failed.push({ title: ".ci/run", error: error.message });
}
process.exitCode = sumUp(totals);
