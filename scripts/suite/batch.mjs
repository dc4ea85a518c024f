// Runs a batch of test files in one mocha process, and kills the process if it hangs. Mocha's own timeouts are timers,
// so they cannot stop a test that blocks the event loop.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, relative } from "node:path";
import { replayLine } from "./replay.mjs";

export const MOCHA = join("node_modules", "mocha", "bin", "mocha.js");
const LOOK_EVERY_MS = 250;
/** After SIGTERM, tests get this long to stop the nodes that they started. */
const GRACE_MS = 5_000;

/**
 * Resolves with `{ passed, skipped, failed: [{ title, error, again }], seconds: { file: n }, output }`. One failure is added
 * if the process fails although no test did, if no test starts or finishes for `silenceMs`, or if `signal` aborts it.
 */
export async function runBatch(
  files,
  { nodeArgs = [], args = [], env = process.env, cwd, silenceMs, signal },
) {
  const folder = mkdtempSync(join(tmpdir(), "raftkv-tests-"));
  const [eventsPath, outputPath] = [join(folder, "events"), join(folder, "output")];
  try {
    writeFileSync(eventsPath, "");
    // The output goes to a file, because a leftover child process would keep a pipe open.
    const output = openSync(outputPath, "a");
    const child = spawn(process.execPath, [...nodeArgs, MOCHA, ...args, ...files], {
      cwd,
      env: { ...env, RAFTKV_TEST_EVENTS: eventsPath },
      stdio: ["ignore", output, output],
      // A separate process group lets us kill everything that the tests started.
      detached: true,
    });
    closeSync(output);
    const trouble = await watch(child, eventsPath, { silenceMs, signal });
    const printed = readFileSync(outputPath, "utf8");
    const result = resultOf(eventsPath, files, trouble);
    // The seed is taken from the output, because a process that hangs or dies reports nothing more.
    const seed = /^RAFTKV_SEED=(\d+)$/m.exec(printed)?.[1];
    for (const failure of result.failed) failure.again ??= replayLine(files, seed, env);
    return { ...result, output: printed };
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** Resolves when the process has exited, with null for exit code 0 and otherwise with `{ why, wasEnded }`. */
async function watch(child, eventsPath, { silenceMs, signal }) {
  let heard = { bytes: 0, atMs: performance.now() };
  let ending = null;
  const timer = setInterval(() => {
    const nowMs = performance.now();
    const bytes = statSync(eventsPath).size;
    if (bytes !== heard.bytes) heard = { bytes, atMs: nowMs };
    if (ending !== null) {
      if (nowMs - ending.atMs > GRACE_MS) signalGroup(child, "SIGKILL");
    } else if (signal?.aborted === true || nowMs - heard.atMs > silenceMs) {
      const hangs = `it hangs: no test began or ended for ${silenceMs / 1000} s (RAFTKV_TEST_SILENCE_SECONDS)`;
      ending = { why: signal?.aborted === true ? "it was interrupted" : hangs, atMs: nowMs };
      signalGroup(child, "SIGTERM");
    }
  }, LOOK_EVERY_MS);
  try {
    const [code, endedBy] = await once(child, "exit");
    signalGroup(child, "SIGKILL");
    if (ending !== null) return { why: ending.why, wasEnded: true };
    return code === 0 ? null : { why: `mocha ended with ${code ?? endedBy}`, wasEnded: false };
  } finally {
    clearInterval(timer);
  }
}

function signalGroup({ pid }, name) {
  try {
    process.kill(-pid, name);
  } catch (error) {
    // macOS reports EPERM for a group that contains only zombies.
    if (error.code !== "ESRCH" && error.code !== "EPERM") throw error;
  }
}

/** The events are written by tests/support/reporter.mjs. */
function resultOf(eventsPath, files, trouble) {
  const result = { passed: 0, skipped: [], failed: [], seconds: {} };
  let running = files.join(" ");
  let isComplete = false;
  // The last line is empty, or was cut off.
  for (const line of readFileSync(eventsPath, "utf8").split("\n").slice(0, -1)) {
    const { kind, title, error, again, file, ms } = JSON.parse(line);
    if (kind === "begin") running = title;
    else if (kind === "pass") result.passed += 1;
    else if (kind === "skip") result.skipped.push(title);
    else if (kind === "fail") result.failed.push({ title, error, again });
    else if (kind === "end") isComplete = true;
    else if (kind === "suite") {
      const name = relative(".", file);
      result.seconds[name] = (result.seconds[name] ?? 0) + ms / 1000;
    }
  }
  if (trouble === null && !isComplete)
    result.failed.push({ title: running, error: "mocha ended with 0 before its last test" });
  else if (trouble !== null && (trouble.wasEnded || !isComplete || result.failed.length === 0))
    result.failed.push({ title: isComplete ? files.join(" ") : running, error: trouble.why });
  return result;
}
