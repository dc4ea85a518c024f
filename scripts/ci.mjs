// What .ci/run runs: install, build, `npm test`, `npm run test:tools`, lint. The last line is `N passed, N failed`, whatever
// came before it: each test counts, lint is one check, and an install or a build that fails is one failure.
import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { run } from "./child.mjs";
import { TOOL_RUNS, everydayFiles } from "./suite/plan.mjs";
import { runFiles, sumUp } from "./test.mjs";

process.chdir(fileURLToPath(new URL("..", import.meta.url)));
const totals = { passed: 0, skipped: 0, failed: [] };

/** Some tests watch system calls and skip themselves without strace: the build machine gets it where that is possible. */
async function installStrace() {
  const has = (program) => spawnSync(program, ["--version"]).error === undefined;
  if (process.env.CI !== "true" || process.getuid?.() !== 0 || has("strace") || !has("apt-get")) return;
  const command = "apt-get update && apt-get install --yes --no-install-recommends strace";
  if ((await run("sh", ["-c", command], { onOutput: () => undefined })) !== 0)
    console.error("strace could not be installed; the tests that need it are skipped");
}

/** Whether a step that prints for itself ended with 0. If not, it is one failure. */
function succeeded(title, exitCode) {
  if (exitCode !== 0) totals.failed.push({ title, error: `it ended with ${exitCode}; see above` });
  return exitCode === 0;
}

async function count(files) {
  const { passed, skipped, failed } = await runFiles(files);
  totals.passed += passed;
  totals.skipped += skipped;
  totals.failed.push(...failed);
}

async function checkEverything() {
  await import("./node-version.mjs");
  const { install } = await import("./install.mjs");
  const { build } = await import("./build.mjs");
  const { lint } = await import("./lint.mjs");
  const [installed] = await Promise.all([install(), installStrace()]);
  if (!succeeded("install", installed)) return;
  if (succeeded("build", await build())) {
    await count(everydayFiles());
    await count(TOOL_RUNS);
  }
  // Also when the build failed: lint says in words which import is not allowed.
  if (succeeded("lint", await lint())) totals.passed += 1;
}

try {
  await checkEverything();
} catch (error) {
  totals.failed.push({ title: ".ci/run", error: error.stack ?? String(error) });
}
process.exitCode = sumUp(totals);
