// .ci/run calls this file to run the documented commands. The last line is always `N passed, N failed`.
// A command that counts its own checks adds them to the totals. Any other command counts as one check.
import { spawnSync } from "node:child_process";
import { delimiter, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { FORWARDED, run } from "./child.mjs";
import { TEST_COMMAND } from "./readme/readme.mjs";
import { sumUp } from "./test.mjs";

const LONG_TESTS = "npm run test:tools -- --brief";
/** The other half of this check, the recipes in contrib, builds everything once more, and runs weekly. */
const README_CHECK = "npm run check readme -- readme";
const COUNTING = [TEST_COMMAND, LONG_TESTS, README_CHECK];
/** The Debian packages of the programs that some checks need. */
const PACKAGES = {
  strace: "strace",
  curl: "curl",
  nginx: "nginx",
  etcd: "etcd-server",
  etcdctl: "etcd-client",
  chromium: "chromium",
  promtool: "prometheus",
};
const SUMMARY = /(?:^(?<skipped>\d+) skipped\n)?^(?<passed>\d+) passed, (?<failed>\d+) failed\n*$(?![^])/m;

process.chdir(fileURLToPath(new URL("..", import.meta.url)));
const totals = { passed: 0, skipped: 0, failed: [] };
let isInterrupted = false;
// `run` forwards the signal to the command, whose exit code may not show the interruption.
for (const signal of FORWARDED) process.on(signal, () => (isInterrupted = true));

const has = (program) => spawnSync(program, ["--version"]).error === undefined;

/** Debian has no SeaweedFS, so it comes from conda-forge, into the checkout. */
async function installS3Server() {
  const prefix = resolve(".checkout", "s3-server");
  process.env.PATH += delimiter + resolve(prefix, "bin");
  if (has("weed")) return;
  const args = ["create", "--yes", "--quiet", "--prefix", prefix, "--channel", "conda-forge", "seaweedfs"];
  if (process.env.CI === "true" && has("micromamba") && (await run("micromamba", args)) === 0) return;
  console.error("not installed: seaweedfs; the tests that need it are skipped");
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

/**
 * Runs a command with its output visible, and adds its result to the totals. The command may run beside an `earlier`
 * check. Its output is then held back until both have ended.
 * @param {string} command
 * @param {Promise<void> | null} earlier
 */
async function check(command, earlier = null) {
  const chunks = [];
  const show = (text) => earlier === null && process.stdout.write(text);
  const heading = `\n$ ${command}\n`;
  show(heading);
  const onOutput = (chunk) => chunks.push(chunk) && show(chunk);
  const [program, ...args] = command.split(" ");
  const errors = [];
  const onStderr = earlier === null ? null : (chunk) => errors.push(chunk);
  const code = await run(program, args, { onOutput, onStderr });
  if (earlier !== null) {
    await earlier;
    process.stdout.write(Buffer.concat([Buffer.from(heading), ...errors, ...chunks]));
  }
  const output = Buffer.concat(chunks).toString();
  const summary = COUNTING.includes(command) ? SUMMARY.exec(output) : null;
  const { passed = 0, skipped = 0, failed = 0 } = summary?.groups ?? {};
  totals.passed += Number(passed);
  totals.skipped += Number(skipped);
  if (Number(failed) > 0) {
    // The command lists its failures just above its summary. They are repeated at the end of this run.
    const reports = output
      .slice(0, summary.index)
      .split(/^failed: /m)
      .slice(1);
    for (let left = Number(failed); left > 0; left -= 1) {
      const [title, ...error] = (reports.at(-left) ?? command).trim().split("\n");
      totals.failed.push({ title, error: error.join("\n") });
    }
  } else if (code !== 0) totals.failed.push({ title: command, error: `it ended with ${code}; see above` });
  else if (!COUNTING.includes(command)) totals.passed += 1;
  else if (Number(passed) + Number(skipped) === 0)
    totals.failed.push({ title: command, error: "it counted no check" });
}

try {
  await import("./node-version.mjs");
  await installPrograms();
  await installS3Server();
  // Nothing else tests the console's page, so in CI a missing browser is a failure.
  if (process.env.CI === "true") process.env.RAFTKV_TEST_NEEDS_BROWSER = "1";
  // Lint runs even if the tests have failed. Only a signal stops the run early.
  await check(TEST_COMMAND);
  // The README's commands leave the processors idle for half of their time, so they run beside the long tests.
  if (!isInterrupted) await check(README_CHECK, check(LONG_TESTS));
  if (!isInterrupted) await check("npm run lint");
  if (isInterrupted) totals.failed.push({ title: ".ci/run", error: "a signal has ended it" });
} catch (error) {
  totals.failed.push({ title: ".ci/run", error: error.stack ?? String(error) });
}
process.exitCode = sumUp(totals);
