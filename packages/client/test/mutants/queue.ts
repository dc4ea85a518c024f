import { mutantsIn } from "@raftkv/kit";
import type { Mutant } from "@raftkv/kit";

const ofOrder = (file: string) => mutantsIn(`queue/${file}.ts`, "queue/order");
const ofAttempts = (file: string) => mutantsIn(`queue/${file}.ts`, "queue/attempts");
const ofSchedules = (file: string) => mutantsIn(`queue/${file}.ts`, "queue/schedules/schedules");
const ofRuns = (file: string) => mutantsIn(`queue/${file}.ts`, "queue/runs");
const ofKeys = (file: string) => mutantsIn(`queue/${file}.ts`, "queue/keyed");
const ofItems = (file: string, tests: string) => mutantsIn(`queue/${file}.ts`, `queue/ordered/${tests}`);
const ofWaits = mutantsIn("queue/waiting.ts", "queue/waiting");

/** Errors in the controls of a queue. The simulator's table has those that need faults to show. */
export const QUEUE_MUTANTS: readonly Mutant[] = [
  mutantsIn("queue/worker/job-run.ts", "queue/quota")(
    "F19",
    "a job that waits for its quota keeps its place in the line",
    ["this.#job.waitForQuota()", "this.#job.giveBack()"],
  ),
  mutantsIn("queue/worker/job-run.ts", "queue/quota")("F19", "a job waits in its last attempt", [
    "attempt < stored.attempts",
    "attempt <= stored.attempts",
  ]),
  mutantsIn("queue/worker/job-run.ts", "queue/quota")("F19", "a job waits for free quota that cannot come", [
    "message.includes(",
    "message.startsWith(",
  ]),
  mutantsIn("queue/worker/held-job.ts", "queue/quota")("F19", "a refused job never slows down", [
    "refusals: refusals + 1",
    "refusals",
  ]),
  ofWaits("C34", "an earlier result answers", ["result.modRevision <= unfinishedAt", "false"]),
  ofWaits("C34", "a compacted revision is read for ever", ['error.code === "COMPACTED"', "false"]),
  ofWaits("C34", "a job without keepMs is awaited", ["keepMs !== undefined", "keepMs !== 0"]),
  ofKeys("worker/held-key")("C35", "a busy key takes no turns", [
    " && this.#turn.count + 1 < TURN.items",
    "",
  ]),
  ofKeys("worker/held-key")("C35", "an item inherits failures", [
    "return isFresh &&",
    "return (isFresh || true) &&",
  ]),
  ofKeys("worker/held-key")("C35", "a deleted item commits", [
    "compare(folder.item(number)).modRevision.equals(kv?.modRevision ?? 0),",
    "",
  ]),
  ofItems("worker/held-key", "backlogs")("C35", "a key keeps its job in a pause", [
    "compare(layout.paused).version.equals(0)",
    "compare(layout.paused).version.lessThan(9)",
  ]),
  ofItems("worker/held-key", "adds")("C35", "an empty run passes over an item that has just come", [
    "compare(folder.item(number))",
    'compare(kv?.key ?? "none")',
  ]),
  ofKeys("worker/held-key")("F19", "a busy key gets no leeway in a full prefix", [".catch(unlessQuota)", ""]),
  ofKeys("worker/job-run")("C35", "a run without an item uses a permit", [" && !this.#job.isEmpty", ""]),
  ofKeys("worker/job-run")("C35", "a later item is not told of its removal", [
    "return this.#latest.entryGone();",
    "return;",
  ]),
  ofKeys("ordered/drops")("C35", "an item is skipped twice", [
    "pointer), ...compares]",
    "pointer), ...compares].slice(3)",
  ]),
  ofOrder("worker/backlog")("C17", "a lower line is served while a higher one is unread", [
    "if (line.hasUnreadDue(nowMs)) break;",
    "",
  ]),
  ofOrder("lines")("C17", "a job with keepMs has an entry that 0.3.0 takes", [
    "keepMs === undefined && scheduledAtMs",
    "keepMs !== 0 && scheduledAtMs",
  ]),
  ofOrder("worker/claimed-jobs")("C17", "0.3.0 sees the claim on a reserved job", [
    "this.#writeClaim(claimed, newerEntries",
    "this.#writeClaim(claim || claimed, newerEntries",
  ]),
  ofOrder("worker/worker-epoch")("C18", "a job whose claim came after the pause begins", [
    "this.#isPaused || this.#deadline !== null",
    "this.#deadline !== null",
  ]),
  ofAttempts("worker/worker")("C18", "the end of the grace counts an attempt", [
    "isFailure: false",
    "isFailure: true",
  ]),
  ofAttempts("worker/worker-epoch")("C18", "the grace waits for a full disk", [
    "this.#shared.lease.ttlMs);",
    "DEADLINE_MS_MAX);",
  ]),
  ofAttempts("worker/held-job")("C18", "a postponed job stays a suspect", [
    "{ ...this.stored, crashes: 0 }",
    "this.stored",
  ]),
  ofSchedules("schedules/schedules")("C19", "a change skips a time that is due", [
    "oldAtMs <= nowMs",
    "oldAtMs <= 0",
  ]),
  ofSchedules("schedules/schedules")("C19", "a change forgets the missed times", [
    "return [missed, nowMs];",
    "return [0 * missed, nowMs];",
  ]),
  ofOrder("worker/permits")("C20", "a counter grants one permit too many", [
    "max - (total - count)",
    "max + 1 - (total - count)",
  ]),
  ofOrder("worker/permits")("C20", "a permit outlasts its window", [
    "this.#window === this.#windowAfter(0) ? this.#permitsLeft : 0",
    "this.#permitsLeft",
  ]),
  ofOrder("worker/permits")("C20", "a job whose permit has ended is always given back", [
    "HOLD_MS_MAX = 5_000",
    "HOLD_MS_MAX = 0",
  ]),
  ofOrder("worker/worker-epoch")("C20", "a worker takes permits for jobs that it may not claim", [
    "this.#permits !== null && wanted > 0",
    "this.#permits !== null && wanted < 0",
  ]),
  ofRuns("worker/permits")("C20", "unused permits are not given back", [
    "this.#surplus + this.#permitsLeft - keptPermits",
    "this.#surplus",
  ]),
  ofRuns("worker/permits")("C20", "refused permits stay on the counter", [
    "this.#surplus + this.#permitsLeft - keptPermits",
    "this.#permitsLeft - keptPermits",
  ]),
  ofRuns("worker/starter")("C21", "a job begins during its promotion", [
    "if (isHeldBack)",
    "if (isHeldBack && run.isVoid)",
  ]),
  ofRuns("worker/job-run")("C21", "a finished run waits beyond the grace", [
    "return this.#deferral?.end();",
    "return;",
  ]),
  ofRuns("changes")("C21", "a removed job is shown as done", ["name), del(layout.result + id)]", "name)]"]),
  ofSchedules("schedules/schedules")("C19", "a change lets a schedule overlap itself", [
    "lastId: oldSchedule?.lastId",
    "lastId: undefined",
  ]),
];
