// Runs mocha in a process group, and kills the group if it hangs. Mocha's own timeouts are timers, so they cannot stop
// a test that blocks the event loop.
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { join, relative } from "node:path";
import { FORWARDED, signalGroup } from "../child.mjs";
import { replayLine } from "./replay.mjs";

export const MOCHA = join("node_modules", "mocha", "bin", "mocha.js");
/** After SIGTERM, tests get this long to stop the nodes that they started. */
const GRACE_MS = 5_000;

/** V8 would spend much of a run on growing its heap, and on optimizing code that does not run again. */
const WANTED = ["--min-semi-space-size=32", "--initial-old-space-size=256", "--interrupt-budget=500000"];

/** Returns only the flags that this V8 supports, because Node.js refuses to start with an unknown one. */
function engineFlags() {
  const listed = execFileSync(process.execPath, ["--v8-options"], { encoding: "utf8" });
  return WANTED.filter((flag) => listed.includes(`  ${flag.split("=")[0]} (`));
}

/**
 * Resolves with `{ passed, skipped, failed: [{ title, error, again }] }`. One failure is added if mocha fails although
 * no test did, if it reports nothing for `silenceMs`, or if a signal ends the run. `onFile` gets the number of files
 * that have ended, and the totals so far.
 */
export async function runMocha(files, { args = [], env, cwd = ".", silenceMs, output = "inherit", onFile }) {
  const reporter = args.includes("--reporter") ? [] : ["--reporter", "./tests/support/reporter.mjs"];
  const child = spawn(process.execPath, [...engineFlags(), MOCHA, ...reporter, ...args, ...files], {
    cwd,
    // Node.js 20 spends 0.1 s reading the extra certificates at each start, which only the test of the installs needs.
    env: {
      ...env,
      RAFTKV_TEST_BUILT: "1",
      NODE_EXTRA_CA_CERTS: "",
      RAFTKV_TEST_CA_CERTS: env.NODE_EXTRA_CA_CERTS,
    },
    stdio: ["ignore", output, output, "ipc"],
    detached: true,
  });
  const totals = { passed: 0, skipped: 0, failed: [] };
  const left = new Set(files);
  let [trouble, isComplete, grace] = [null, false, null];
  const end = (why) => {
    trouble ??= why;
    signalGroup(child.pid, "SIGTERM");
    grace ??= setTimeout(() => signalGroup(child.pid, "SIGKILL"), GRACE_MS);
  };
  const awaitEvent = () =>
    setTimeout(() => end(`it hangs: no test has ended for ${silenceMs / 1000} s`), silenceMs);
  let silence = awaitEvent();
  const interrupt = () => end("it was interrupted");
  for (const name of FORWARDED) process.on(name, interrupt);
  // The events come from tests/support/reporter.mjs.
  child.on("message", ({ kind, file, title, error }) => {
    // A test that fails now has failed by our signal, and its file must still count as the one that was running.
    if (trouble !== null) return;
    clearTimeout(silence);
    silence = awaitEvent();
    const path = file && relative(cwd, file);
    if (kind === "pass") totals.passed += 1;
    else if (kind === "pending") totals.skipped += 1;
    else if (kind === "fail")
      totals.failed.push({ title, error, again: replayLine(path ? [path] : [], env) });
    else if (kind === "end") isComplete = true;
    if (left.delete(path)) onFile?.(files.length - left.size, totals);
  });
  const [[code, signal]] = await Promise.all([once(child, "exit"), once(child, "disconnect")]);
  signalGroup(child.pid, "SIGKILL");
  for (const timer of [silence, grace]) clearTimeout(timer);
  for (const name of FORWARDED) process.off(name, interrupt);
  if (!isComplete || (code !== 0 && totals.failed.length === 0))
    trouble ??= `mocha ended with ${code ?? signal}${isComplete ? "" : " before its last test"}`;
  // Mocha begins the files in their order, so the first that have not reported include the guilty one.
  const running = [...left].slice(0, 3);
  if (trouble !== null)
    totals.failed.push({
      title: running.join(" or ") || "mocha",
      error: trouble,
      again: replayLine(running, env),
    });
  return totals;
}
