// Implements `queue.wait` (C34). An unfinished job with `keepMs` always has a key under `job`. Each failure rewrites
// that key, the job's death empties it, and its end deletes it and writes the result at the same revision.
import { invalid } from "../base/invalid.js";
import { patiently, pause, willPass } from "../base/passing.js";
import { get } from "../model/operations.js";
import type { RequestOptions } from "../options/options.js";
import { waitWithin } from "../requests/wait-within.js";
import type { QueueContext } from "./context.js";
import { describeEnded } from "./observation/job-info.js";
import type { JobInfo } from "./observation/job-info.js";
import { decodeJob, isEntryName } from "./layout.js";

export async function waitForJob(
  context: QueueContext,
  id: string,
  options: RequestOptions,
): Promise<JobInfo | null> {
  const stop = new AbortController();
  const following = follow(context, id, patiently(stop.signal));
  following.catch(() => {});
  const timeoutMessage = (ms: number): string => `the job ${JSON.stringify(id)} did not end within ${ms} ms`;
  return waitWithin(following, options, timeoutMessage).finally(() => stop.abort());
}

/** Looks at the job now, and then at each revision that changes its key under `job`. */
async function follow(context: QueueContext, id: string, signal: AbortSignal): Promise<JobInfo | null> {
  const { client, layout } = context;
  const key = layout.job + id;
  let revision: number | null = null;
  // The last revision at which the job was unfinished. A result up to then is that of an earlier job or step.
  let unfinishedAt = 0;
  for (let failures = 0; ;) {
    try {
      revision ??= (await client.txn().then(get(key)).commit({ signal })).revision;
      const outcome = await outcomeAt(context, id, unfinishedAt, { revision, signal });
      if (outcome !== "unfinished") return outcome;
      unfinishedAt = revision;
      for await (const event of client.watch(key, { fromRevision: unfinishedAt + 1, signal })) {
        revision = event.revision;
        break;
      }
    } catch (error) {
      if (signal.aborted || !willPass(error, "stale")) throw error;
      if (error.code === "COMPACTED") revision = null;
      await pause(failures++, signal, error);
    }
  }
}

async function outcomeAt(
  context: QueueContext,
  id: string,
  unfinishedAt: number,
  atRevision: { readonly revision: number; readonly signal: AbortSignal },
): Promise<JobInfo | null | "unfinished"> {
  const { client, layout } = context;
  const read = (key: string) => client.get(key, atRevision);
  const [pointer, result] = await Promise.all([read(layout.job + id), read(layout.result + id)]);
  if (pointer?.text() === "") {
    const dead = await read(layout.dead + id);
    return dead && describeEnded(context, "dead", dead, atRevision);
  }
  // A job without a key under `job` is in the entry whose name is its id, and has no `keepMs`.
  const name = pointer?.text() ?? (unfinishedAt === 0 && isEntryName(id) ? id : null);
  const entry = name === null ? null : await read(layout.due + name);
  if (entry !== null) {
    if (decodeJob(entry.value).extras?.keepMs !== undefined) return "unfinished";
    throw invalid(`the job ${JSON.stringify(id)} keeps no result to wait for: add it with keepMs`);
  }
  if (result === null || result.modRevision <= unfinishedAt) return null;
  return describeEnded(context, "done", result, atRevision);
}
