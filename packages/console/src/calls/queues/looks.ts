// These calls show a queue and its jobs.
import { countedRanges, listSchedules, readJob, readJobs, readStatus } from "@raftkv/client/internal";
import type { JobInfo, JobState } from "@raftkv/client/internal";
import { byteString, defineCall } from "../../call.js";
import { Refusal } from "../../replies.js";
import { QUEUE_NAME, entryOf, readQueue, stateOf } from "./reader.js";
import type { StoredQueue } from "./reader.js";

const PAGE = 25;
const PREVIEW_BYTES = 200;
const SCHEDULES_MAX = 100;
/** A status is counted in key ranges. This maps a range's kind to its jobs' state. All other kinds are "delayed". */
const STATE_OF_RANGE: Readonly<Record<string, JobState>> = { due: "waiting", dead: "dead" };

/**
 * Counts the jobs in each state. A count stops at a limit, and `cut` lists the states for which it did. The page passes
 * `revision` on to `changeJobs`, so that jobs which are newer than these counts are left alone.
 */
const queueStatus = defineCall({
  kind: "read",
  takes: QUEUE_NAME,
  run: (user, given) =>
    readQueue(user, given, async (queue) => {
      const { cutCounts, layout, mayWrite, nowMs, revision } = queue;
      const status = await readStatus(queue, nowMs, {});
      const cut = countedRanges(layout, nowMs).flatMap(({ kind, start }) =>
        cutCounts.has(start) ? [STATE_OF_RANGE[kind] ?? "delayed"] : [],
      );
      if (cutCounts.has(layout.result)) cut.push("done");
      if (cutCounts.has(layout.folders)) cut.push("waiting");
      // The page looks at these keys if the reply to a change is lost.
      const places = { paused: layout.paused, schedules: layout.cron, jobs: layout.job };
      return { ...status, cut, places, mayWrite, nowMs, revision };
    }),
});

const queueSchedules = defineCall({
  kind: "read",
  takes: QUEUE_NAME,
  run: (user, given) =>
    readQueue(user, given, async (queue) => {
      const schedules = [];
      for await (const { data, ...schedule } of listSchedules(queue, {})) {
        if (schedules.length === SCHEDULES_MAX) return { schedules, more: true, revision: queue.revision };
        schedules.push({ ...schedule, data: jsonOf(data, PREVIEW_BYTES) });
      }
      return { schedules, more: false, revision: queue.revision };
    }),
});

const jobs = defineCall({
  kind: "read",
  takes: { ...QUEUE_NAME, state: "text", after: "place" },
  run: (user, given) =>
    readQueue(user, given, async (queue) => {
      const { nowMs, revision } = queue;
      const page = await someJobs(queue, { state: stateOf(given.state), nowMs, after: given.after }, PAGE);
      const shown = page.jobs.map((job) => shownJob(queue, job, PREVIEW_BYTES));
      return { jobs: shown, next: page.next, nowMs, revision };
    }),
});

const job = defineCall({
  kind: "read",
  takes: { ...QUEUE_NAME, id: "key" },
  run: (user, given) =>
    readQueue(user, given, async (queue) => {
      const { nowMs, revision, withoutPayloads } = queue;
      const info = await readJob(withoutPayloads, given.id.toString(), nowMs, {});
      if (info === null)
        throw new Refusal("JOB_NOT_FOUND", "the queue has no such job: it may be done, or was removed");
      return { job: shownJob(queue, info, Infinity), nowMs, revision };
    }),
});

/** Reads whole pages until it has `jobsMin` jobs. The number of pages is limited, because they may all be empty. */
export async function someJobs(
  { withoutPayloads }: StoredQueue,
  { after, nowMs, state }: { state: JobState; nowMs: number; after: Buffer },
  jobsMin: number,
): Promise<{ jobs: JobInfo[]; next: string | null }> {
  const jobsRead: JobInfo[] = [];
  let cursor = "";
  let pageCount = 0;
  for await (const page of readJobs(withoutPayloads, { state, nowMs, after: after.toString() }, {})) {
    if (jobsRead.length >= jobsMin || (pageCount += 1) > jobsMin)
      return { jobs: jobsRead, next: byteString(Buffer.from(cursor)) };
    jobsRead.push(...page.jobs);
    cursor = page.after;
  }
  return { jobs: jobsRead, next: null };
}

function shownJob(queue: StoredQueue, info: JobInfo, bytesMax: number) {
  const { data, id, progress, result, state } = info;
  // Large data has a key of its own, the payload. The job was read without it, so that it is cut here and never parsed.
  const payload = data === undefined && state !== "done" ? queue.get(queue.layout.payload + id) : null;
  return {
    ...info,
    id: byteString(Buffer.from(id)),
    changedAt: entryOf(queue, info).kv?.modRevision ?? null,
    data: payload === null ? jsonOf(data, bytesMax) : headOf(payload.value, bytesMax),
    progress: jsonOf(progress, bytesMax),
    result: jsonOf(result, bytesMax),
  };
}

function jsonOf(value: unknown, bytesMax: number) {
  return value === undefined ? null : headOf(Buffer.from(JSON.stringify(value)), bytesMax);
}

/** Returns the first `bytesMax` bytes, and in `of` the size of the whole. */
function headOf(all: Uint8Array, bytesMax: number): { bytes: string; of: number } {
  return { bytes: byteString(all.subarray(0, bytesMax)), of: all.length };
}

export const QUEUE_LOOK_CALLS = { queueStatus, queueSchedules, jobs, job };
