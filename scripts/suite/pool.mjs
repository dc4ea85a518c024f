// Runs batches of test files in parallel, reports each batch as it finishes, and adds up the results.
import { cpus } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { runBatch } from "./batch.mjs";
import { marksOf } from "./marks.mjs";

const STOPPING = ["SIGINT", "SIGTERM", "SIGHUP"];
/** A spare worker takes a batch once the processors have been idle for this share of `IDLE_MS`. */
const IDLE_SHARE = 0.2;
const IDLE_MS = 2_000;

/**
 * Resolves with `{ passed, skipped, failed: [{ title, error, again }], seconds: { file: n } }`. A passing batch prints one
 * line and its reasons for skipping; a failing batch prints its whole output. `processWorkers` of the workers take the
 * batches that start processes first, and the others take those last. `spareWorkers` more work only while the
 * processors are idle, as when all running tests wait for timers.
 */
export async function runPool(
  batches,
  { workers, processWorkers = workers, spareWorkers = 0, say, ...options },
) {
  const totals = { passed: 0, skipped: 0, failed: [], seconds: {} };
  const filesTotal = batches.flat().length;
  const waiting = [...batches];
  let filesDone = 0;
  // The batches have process groups of their own, which Ctrl-C does not reach.
  const interrupted = new AbortController();
  const stop = () => interrupted.abort();
  const work = async (_, worker) => {
    while (!interrupted.signal.aborted) {
      const mayWork = worker < workers || waiting.length === 0 || (await areProcessorsIdle(worker - workers));
      if (!mayWork || interrupted.signal.aborted) continue;
      const files = takeBatch(waiting, worker < processWorkers);
      if (files === undefined) return;
      const result = await runBatch(files, { ...options, signal: interrupted.signal });
      totals.passed += result.passed;
      totals.skipped += result.skipped.length;
      totals.failed.push(...result.failed);
      Object.assign(totals.seconds, result.seconds);
      filesDone += files.length;
      const place = `[${String(filesDone).padStart(String(filesTotal).length)}/${filesTotal} files]`;
      say(`${place} ${describe(files, result)}`);
    }
  };
  for (const name of STOPPING) process.on(name, stop);
  try {
    await Promise.all(Array.from({ length: workers + spareWorkers }, work));
  } finally {
    for (const name of STOPPING) process.off(name, stop);
  }
  if (waiting.length > 0)
    totals.failed.push({ title: `${waiting.flat().length} files`, error: "interrupted before they ran" });
  return totals;
}

/** Each further spare worker watches for longer, so that two of them do not answer the same lull. */
async function areProcessorsIdle(spare) {
  const idleMs = () => cpus().reduce((sum, { times }) => sum + times.idle, 0);
  const [before, ms] = [idleMs(), IDLE_MS * (1 + spare)];
  await sleep(ms);
  return idleMs() - before > IDLE_SHARE * ms * cpus().length;
}

function takeBatch(waiting, prefersProcesses) {
  const at = waiting.findIndex(([file]) => (marksOf(file).starts === "processes") === prefersProcesses);
  return waiting.splice(Math.max(at, 0), 1)[0];
}

function describe(files, { passed, skipped, failed, output }) {
  const which = files.length === 1 ? files[0] : `${files[0]} and ${files.length - 1} more`;
  if (failed.length > 0) return `FAILED ${which}\n${output}`;
  const notes = output
    .split("\n")
    .filter((line) => /^\s*skipped\b|\bseeds?[ =:]+\d|RAFTKV_SEED=/i.test(line));
  const lines = [...new Set(notes.map((line) => line.trim())), ...skipped.map((title) => `- ${title}`)];
  return [`ok ${which}: ${passed} passed`, ...lines].join("\n    ");
}
