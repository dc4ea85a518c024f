// Implements `queue.wait` (C34). An unfinished job with `keepMs` always has a key under `job`. Each failure rewrites
// that key, the job's death empties it, and its end deletes it and writes the result at the same revision.
// An item of an ordered queue ends with the deletion of its own key, and dies with the job of its key.
import { invalid } from "../base/invalid.js";
import { patiently, pause, willPass } from "../base/passing.js";
import { get } from "../model/operations.js";
import type { RequestOptions } from "../options/options.js";
import { waitWithin } from "../requests/wait-within.js";
import type { QueueContext } from "./context.js";
import { lostResult } from "./failures.js";
import { describeEnded } from "./observation/job-info.js";
import type { JobInfo } from "./observation/job-info.js";
import { decodeJob, isEntryName } from "./layout.js";
import { findItem } from "./ordered/items.js";

/** The keys that change when an unfinished job or item ends. */
type Unfinished = string[];

/** With `isItem`, a job with this id is ignored, because it belongs to a key of the same name. */
export async function waitForJob(
  context: QueueContext,
  id: string,
  options: RequestOptions,
  { isItem = false } = {},
): Promise<JobInfo | null> {
  const stop = new AbortController();
  const following = follow(context, id, isItem, patiently(stop.signal));
  following.catch(() => {});
  const timeoutMessage = (ms: number): string => `the job ${JSON.stringify(id)} did not end within ${ms} ms`;
  const job = await waitWithin(following, options, timeoutMessage).finally(() => stop.abort());
  if (job?.isResultLost === true) throw lostResult(job);
  return job;
}

/** Looks at the job now, and then at each revision that may have ended it. */
async function follow(context: QueueContext, id: string, isItem: boolean, signal: AbortSignal) {
  const { client, layout } = context;
  let revision: number | null = null;
  // The last revision at which the job was unfinished. A result up to then is that of an earlier job or step.
  let unfinishedAt = 0;
  for (let failures = 0; ;) {
    try {
      revision ??= (
        await client
          .txn()
          .then(get(layout.job + id))
          .commit({ signal })
      ).revision;
      const outcome = await outcomeAt(context, id, { isItem, unfinishedAt }, { revision, signal });
      if (!Array.isArray(outcome)) return outcome;
      unfinishedAt = revision;
      revision = await nextChange(context, outcome, revision + 1, signal);
    } catch (error) {
      if (signal.aborted || !willPass(error, "stale")) throw error;
      if (error.code === "COMPACTED") revision = null;
      await pause(failures++, signal, error);
    }
  }
}

async function nextChange(
  { client }: QueueContext,
  keys: Unfinished,
  fromRevision: number,
  signal: AbortSignal,
) {
  const watches = keys.map((key) => client.watch(key, { fromRevision, signal }));
  try {
    const event = await Promise.race(watches.map((watch) => watch[Symbol.asyncIterator]().next()));
    return event.done === true ? null : event.value.revision;
  } finally {
    for (const watch of watches) watch.close();
  }
}

async function outcomeAt(
  context: QueueContext,
  id: string,
  { isItem, unfinishedAt }: { readonly isItem: boolean; readonly unfinishedAt: number },
  atRevision: { readonly revision: number; readonly signal: AbortSignal },
): Promise<JobInfo | null | Unfinished> {
  const { client, layout } = context;
  const read = (key: string) => client.get(key, atRevision);
  const unfinished = (keepMs: number | undefined, ...keys: string[]): Unfinished => {
    if (keepMs !== undefined) return keys;
    throw invalid(`the job ${JSON.stringify(id)} keeps no result to wait for: add it with keepMs`);
  };
  const [pointer, result, item] = await Promise.all([
    isItem ? null : read(layout.job + id),
    read(layout.result + id),
    findItem(layout, id, read),
  ]);
  if (item?.kv) {
    const dead = await read(layout.dead + item.note.key);
    const {
      itemId,
      items: _,
      ...first
    } = dead === null ? ({} as JobInfo) : await describeEnded(context, "dead", dead, atRevision);
    // A key that is dead without a failure is being removed.
    if (itemId === id && first.failures > 0) return { ...first, id };
    return unfinished(item.note.keepMs, item.kv.key, layout.dead + item.note.key);
  }
  if (pointer?.text() === "") {
    const dead = await read(layout.dead + id);
    return dead && describeEnded(context, "dead", dead, atRevision);
  }
  // A job without a key under `job` is in the entry whose name is its id, and has no `keepMs`.
  const name = pointer?.text() ?? (unfinishedAt === 0 && isEntryName(id) ? id : null);
  const entry = name === null ? null : await read(layout.due + name);
  if (entry !== null) return unfinished(decodeJob(entry.value).extras?.keepMs, layout.job + id);
  if (result === null || result.modRevision <= unfinishedAt) return null;
  return describeEnded(context, "done", result, atRevision);
}
