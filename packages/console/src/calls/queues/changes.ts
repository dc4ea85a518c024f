// These calls change a queue as the client's methods do. They can remove a job, retry a dead one, or "promote" a
// delayed one, which makes it due now. A job's "entry" is its key under `due`, whose name contains its due time.
import { randomBytes } from "node:crypto";
import {
  JOB_DEFAULTS,
  NOT_ATTEMPTED,
  PRIORITIES,
  del,
  dropStep,
  hasData,
  inexactNumbersIn,
  jobWrites,
  lacksItems,
  pageOf,
  parsed,
  promotionStep,
  put,
  readJob,
  readStatus,
  removal,
  restartOf,
  retryOf,
  unlessChanged,
} from "@raftkv/client/internal";
import type { JobInfo, Operation } from "@raftkv/client/internal";
import { Layout, decodeJob, entryName } from "@raftkv/client/queue-layout";
import { TTL_MS_MAX } from "@raftkv/protocol";
import { setImmediate } from "@raftkv/base/timers";
import { defineCall } from "../../call.js";
import { Refusal } from "../../replies.js";
import type { ConsoleUser } from "../../console-user.js";
import { commit, hasModRevision } from "../key.js";
import { someJobs } from "./looks.js";
import { QUEUE_NAME, entryOf, readQueue, stateOf } from "./reader.js";
import type { StoredQueue } from "./reader.js";

/**
 * The common arguments. A job is changed only if it is as the user saw it: in `state`, and no newer than `revision`.
 */
const CHANGE = { ...QUEUE_NAME, action: "text", state: "text", revision: "count" } as const;

/**
 * A "hold" is a short-lived `delay/` key that keeps workers from claiming a job while it is promoted. If the promotion
 * does not follow, the hold delays the job for this long.
 */
const HOLD = { ttlSeconds: 5 };

/** The transaction that changes a job, "damaged" if the job cannot run again, or null if there is nothing to do. */
type Change = Operation | "damaged" | null;

/** A retried or promoted job gets the due time 0, which is due by every worker's clock. */
const DUE_AT_ONCE = { isFresh: false, nameAt, nameAfter: () => nameAt(0) };

let lastOrder = 0;

const changeJob = defineCall({
  kind: "write",
  takes: { ...CHANGE, id: "key" },
  async run(user, given) {
    const change = await readWithHolds(user, given, async (queue, holds) => {
      const id = given.id.toString();
      const state = stateOf(given.state);
      // A job in the queue hides a done one with the same id.
      const job =
        state === "done" ? { id, state } : await readJob(queue.withoutPayloads, id, queue.nowMs, {});
      return job?.state === state ? changeOf(queue, job, given, holds) : null;
    });
    if (change === "damaged")
      throw new Refusal("INVALID_VALUE", "the stored job is damaged, so it cannot run again");
    if (change === null || (await commitEach(user, [change])) === 0)
      throw changedMeanwhile(given.id.toString());
    return {};
  },
});

/** Changes one batch of the jobs in a state, so that the browser can show progress. */
const changeJobs = defineCall({
  kind: "write",
  takes: { ...CHANGE, nowMs: "count", after: "place" },
  async run(user, given) {
    const state = stateOf(given.state);
    // A worker's claim does not change the entry's revision, so jobs that began after the user looked would match too.
    if (state === "active") throw new Refusal("INVALID_ARGUMENT", "running jobs are removed one by one");
    const size = pageOf({ limits: () => user.service.limits });
    const { changes, next } = await readWithHolds(user, given, async (queue, holds) => {
      const page = await someJobs(queue, { ...given, state }, size);
      const pageChanges: Change[] = [];
      for (const job of page.jobs) {
        // A retry parses the job's data, and a page of large jobs would hold up the node's heartbeats.
        if (job.data === undefined) await new Promise((resolve) => setImmediate(() => resolve(null)));
        pageChanges.push(await changeOf(queue, job, given, holds));
      }
      return { changes: pageChanges, next: page.next };
    });
    const transactions = changes.filter((change) => change !== null && change !== "damaged");
    let changed = 0;
    for (let at = 0; at < transactions.length; at += size)
      changed += await commitEach(user, transactions.slice(at, at + size));
    return { changed, skipped: changes.length - changed, next };
  },
});

/** Drops one batch of a key's items, or with `itemId` only that item, if it is dead. The page calls until `isLast`. */
const dropItems = defineCall({
  kind: "write",
  takes: { ...QUEUE_NAME, id: "key", itemId: "place", steps: "count" },
  async run(user, given) {
    const [key, itemId] = [given.id.toString(), given.itemId.toString()];
    const mode = { isSkip: itemId !== "", isFirst: given.steps === 0 };
    const plan = await readQueue(user, given, (queue) => dropStep(sourceOf(queue), key, mode, {}));
    if (plan === null || (mode.isSkip && plan.skipped.id !== itemId)) throw changedMeanwhile(key);
    const isMade = (await commitEach(user, [plan.step])) > 0;
    return { dropped: isMade ? plan.count : 0, isLast: isMade && plan.isLast };
  },
});

/** The page draws a random `id`, so that it can look for the job if the reply is lost. */
const addJob = defineCall({
  kind: "write",
  takes: { ...QUEUE_NAME, id: "key", data: "value", priority: "text", delayMs: "count" },
  async run(user, given) {
    const { data, delayMs } = given;
    const priority = PRIORITIES.find((one) => one === given.priority);
    if (priority === undefined) throw new Refusal("INVALID_ARGUMENT", "the priority is high, normal or low");
    if (delayMs > TTL_MS_MAX) throw new Refusal("INVALID_ARGUMENT", "the delay may be ten years at most");
    if (parsed(data) === undefined)
      throw new Refusal("INVALID_VALUE", 'the data must be JSON, such as {"to":"ann"} or "a text"');
    if (inexactNumbersIn(data).length > 0)
      throw new Refusal(
        "INVALID_VALUE",
        "the data has a number that JavaScript cannot hold exactly: write it as a string",
      );
    // This write changes nothing, but brings the time of an idle cluster's last entry up to date.
    const { job: jobs } = new Layout(given.name.toString(), given.namespace.toString());
    await commitEach(user, [del(jobs)]);
    const { writes } = await readQueue(user, given, async (queue) => {
      const { layout, limits, loggedMs } = queue;
      if ((await readStatus(queue, queue.nowMs, {})).ordered)
        throw new Refusal("INVALID_ARGUMENT", "this queue is ordered, so its items are added by a program");
      // This node's clock may be wrong, and the time of the last entry is too early, so it counts as a stale reading (C15).
      const clock = { isFresh: false, nameAt, nameAfter: (ms: number) => nameAt(loggedMs + ms) };
      const extras = priority === "normal" ? undefined : { priority };
      const job = { ...JOB_DEFAULTS, ...NOT_ATTEMPTED, id: given.id.toString(), data, delayMs, extras };
      return jobWrites({ clock, layout, limits }, job);
    });
    const isNew = hasModRevision(Buffer.from(jobs + given.id.toString()), 0);
    if (
      (
        await commit(
          user,
          [isNew],
          writes.map(({ op }) => op),
        )
      ).isDone
    )
      return {};
    throw new Refusal("CONFLICT", "the job was added already");
  },
});

const setPause = defineCall({
  kind: "write",
  takes: { ...QUEUE_NAME, isPaused: "count" },
  async run(user, given) {
    const key = await readQueue(user, given, async (queue) => queue.layout.paused);
    await commitEach(user, [given.isPaused > 0 ? put(key, "") : del(key)]);
    return {};
  },
});

const unschedule = defineCall({
  kind: "write",
  takes: { ...QUEUE_NAME, schedule: "key" },
  async run(user, given) {
    const prefix = await readQueue(user, given, ({ layout }) => Promise.resolve(layout.cron));
    await commitEach(user, [del(prefix + given.schedule.toString())]);
    return {};
  },
});

/**
 * Returns the transaction that applies an action to a job, or null if the action does not apply or the job is newer
 * than `revision`. A promotion that still needs a hold adds it to `holds`, and returns null.
 */
async function changeOf(
  queue: StoredQueue,
  { id, items, state }: Pick<JobInfo, "id" | "items" | "state">,
  { action, revision }: { readonly action: string; readonly revision: number },
  holds: Operation[],
): Promise<Change> {
  const { layout } = queue;
  const { kv, name } = entryOf(queue, { id, state });
  const source = sourceOf(queue);
  if (items !== undefined && action === "remove")
    throw new Refusal(
      "INVALID_ARGUMENT",
      "the keys of an ordered queue are removed one by one, with their items",
    );
  if (items !== undefined && action === "retry" && kv === null) return restartOf(source, id);
  if (kv === null || kv.modRevision > revision) return null;
  if (action === "remove" && state === "done") return unlessChanged(kv, [del(kv.key)]);
  if (action === "remove") return unlessChanged(kv, removal(layout, id, name), lacksItems(layout, id));
  if (action === "retry" && state === "dead")
    return (await hasData(queue, kv, {})) ? retryOf(source, kv) : "damaged";
  if (action !== "promote" || state !== "delayed") return null;
  if (decodeJob(kv.value).isDamaged === true) return "damaged";
  const { isMove, step } = promotionStep(source, { name, kv, delay: queue.get(layout.delay + name) }, HOLD);
  if (isMove) return step;
  holds.push(step);
  return null;
}

/**
 * Runs `read`. If that asks for holds, writes them and runs `read` again. A job that no worker has claimed by the
 * second read cannot begin (C21).
 */
async function readWithHolds<T>(
  user: ConsoleUser,
  given: Parameters<typeof readQueue>[1],
  read: (queue: StoredQueue, holds: Operation[]) => Promise<T>,
): Promise<T> {
  let holds: Operation[] = [];
  const firstResult = await readQueue(user, given, (queue) => {
    // The node may run a read again, and only the holds of its last run count.
    holds = [];
    return read(queue, holds);
  });
  if (holds.length === 0) return firstResult;
  const size = pageOf({ limits: () => user.service.limits });
  while (holds.length > 0) await commitEach(user, holds.splice(0, size));
  return readQueue(user, given, (queue) => read(queue, []));
}

function sourceOf(queue: StoredQueue) {
  return { ...queue, clock: DUE_AT_ONCE };
}

function changedMeanwhile(id: string): Refusal {
  const message = `the job ${JSON.stringify(id)} has changed or was removed meanwhile, so nothing was done`;
  return new Refusal("JOB_NOT_FOUND", message);
}

/** Returns a new entry name for a job that is due at `dueMs`. Names of the same due time sort in creation order. */
function nameAt(dueMs: number): string {
  lastOrder = Math.max(lastOrder + 1, Date.now() * 1_000);
  return entryName(dueMs, lastOrder, randomBytes(8).toString("hex"));
}

/** Commits operations together, and returns the number of nested transactions among them that succeeded. */
async function commitEach(user: ConsoleUser, all: readonly Operation[]): Promise<number> {
  const then = all.map(({ op }) => op);
  const { results } = await user.write({ kind: "txn", compares: [], then, else: [] }, "txn");
  return results.filter((result) => result.kind === "txn" && result.succeeded).length;
}

export const QUEUE_CHANGE_CALLS = { changeJob, changeJobs, dropItems, addJob, setPause, unschedule };
