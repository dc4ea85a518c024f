// Reads single jobs, and the jobs of one state.
import type { KeyValue } from "../model/key-value.js";
import { decodeJson } from "../model/schema.js";
import type { GetOptions, RequestOptions } from "../options/options.js";
import { Claims, claimedAtMsOf, readVersions } from "./claims.js";
import { pages, prefixed } from "./context.js";
import type { QueueReader } from "./context.js";
import type { Priority } from "./extras.js";
import { decodeJob, dueMsOf, dueText, entryOf } from "./layout.js";
import type { Entry, StoredJob } from "./layout.js";
import { LINES, readyAtMsOf } from "./lines.js";

export const JOB_STATES = ["waiting", "delayed", "active", "dead", "done"] as const;

export type JobState = (typeof JOB_STATES)[number];

export interface JobInfo {
  readonly id: string;
  readonly state: JobState;
  /** The schema has not checked this data. It is undefined if it is not JSON, or if the job is done and was large. */
  readonly data: unknown;
  readonly priority: Priority;
  /** The number of attempts that the job may have. */
  readonly attempts: number;
  /** The number of attempts that have failed. */
  readonly failures: number;
  /** The Unix time at which the job became due, was claimed, died or finished. It is null for a delayed job. */
  readonly sinceMs: number | null;
  /** The Unix time at which a delayed job is due. */
  readonly dueAtMs: number | null;
  /** The host and process of an active job's worker. */
  readonly worker: string | null;
  /** The last value that the handler of an active job has given to `job.progress`. */
  readonly progress: unknown;
  /** What the handler of a done job has returned. */
  readonly result: unknown;
  /** The error of the last attempt that failed, with its causes. */
  readonly error: string | null;
  readonly stack: string | null;
  readonly scheduledAtMs: number | null;
}

/** The claims of a queue at one revision, and the time that separates waiting from delayed jobs. */
interface Moment {
  readonly claims: Claims;
  readonly nowMs: number;
}

const PAGE = 32;

/** Returns undefined for bytes that are not JSON. */
export function parsed(json: Uint8Array | undefined): unknown {
  try {
    return json === undefined ? undefined : decodeJson(json, null);
  } catch {
    return undefined;
  }
}

/** Resolves with undefined if the data is missing or is not JSON. */
export async function dataOf(
  { client, layout }: QueueReader,
  id: string,
  { data }: StoredJob,
  options: GetOptions,
): Promise<unknown> {
  return parsed(data.length > 0 ? data : (await client.get(layout.payload + id, options))?.value);
}

/** A job that is in the queue hides a finished one with the same id. */
export async function readJob(
  reader: QueueReader,
  id: string,
  nowMs: number,
  options: RequestOptions,
): Promise<JobInfo | null> {
  const { client, layout } = reader;
  const claims = await Claims.read(reader, options);
  const then = { ...options, revision: claims.revision };
  const name = (await client.get(layout.job + id, then))?.text() ?? id;
  const kv = await client.get(name === "" ? layout.dead + id : layout.due + name, then);
  if (kv !== null && name === "") return describeEnded(reader, "dead", kv, then);
  if (kv !== null && (decodeJob(kv.value).id ?? name) === id)
    return describeEntry(reader, entryOf(name, kv), { claims, nowMs }, then);
  const done = await client.get(layout.result + id, then);
  return done === null ? null : describeEnded(reader, "done", done, then);
}

/** Each page has a revision of its own, so a job that changes its state meanwhile may be missed. */
export async function* readJobs(
  reader: QueueReader,
  state: JobState,
  nowMs: number,
  options: RequestOptions,
): AsyncGenerator<JobInfo> {
  const { client, layout } = reader;
  if (state === "dead" || state === "done") {
    const range = prefixed(state === "dead" ? layout.dead : layout.result);
    for await (const { entries, revision } of pages(client, range, { ...options, limit: PAGE }))
      yield* await Promise.all(
        entries.map((kv) => describeEnded(reader, state, kv, { ...options, revision })),
      );
    return;
  }
  const batches =
    state === "active" ? activeEntries(reader, options) : entries(reader, state, nowMs, options);
  for await (const { claims, list } of batches) {
    const then = { ...options, revision: claims.revision };
    const jobs = await Promise.all(
      list.map((entry) => describeEntry(reader, entry, { claims, nowMs }, then)),
    );
    yield* jobs.filter((job) => job.state === state);
  }
}

async function* activeEntries(reader: QueueReader, options: RequestOptions) {
  const claims = await Claims.read(reader, options);
  const then = { ...options, revision: claims.revision };
  yield { claims, list: await readVersions(reader, claims.heldByLiveShifts(), then) };
}

/** Yields the entries that may be in the given state, in the order of their lines. */
async function* entries(
  reader: QueueReader,
  state: "waiting" | "delayed",
  nowMs: number,
  options: RequestOptions,
) {
  const { client, layout } = reader;
  const { delay, due } = layout;
  for (const { end, start } of LINES) {
    const next = start + dueText(nowMs + 1);
    const ranges =
      state === "waiting"
        ? [[due, start, next]]
        : [
            [delay, start, next],
            [due, next, end],
          ];
    for (const [prefix = "", from, to] of ranges) {
      const range = { start: prefix + from, end: prefix + to };
      for await (const page of pages(client, range, { ...options, limit: PAGE })) {
        const then = { ...options, revision: page.revision };
        const read = async (kv: KeyValue<string>): Promise<Entry[]> => {
          const name = kv.key.slice(prefix.length);
          const found = prefix === due ? kv : await client.get(due + name, then);
          return found === null ? [] : [entryOf(name, found)];
        };
        const list = (await Promise.all(page.entries.map(read))).flat();
        yield { claims: await Claims.read(reader, then), list };
      }
    }
  }
}

async function describeEntry(
  reader: QueueReader,
  { name, value, version }: Entry,
  { claims, nowMs }: Moment,
  then: GetOptions,
): Promise<JobInfo> {
  const { client, layout } = reader;
  const [job, holder] = [decodeJob(value), claims.holderOf(version)];
  const id = job.id ?? name;
  const info = describe(id, job, await dataOf(reader, id, job, then));
  if (holder !== null && claims.isAlive(holder.shift)) {
    const progress = parsed((await client.get(layout.progress + version, then))?.value);
    const [worker, sinceMs] = [claims.workerOf(holder.shift), claimedAtMsOf(holder)];
    return { ...info, state: "active", worker, sinceMs, progress };
  }
  if (dueMsOf(name) > nowMs || (await client.get(layout.delay + name, then)) !== null)
    return { ...info, state: "delayed", dueAtMs: readyAtMsOf(name) };
  return { ...info, sinceMs: readyAtMsOf(name) };
}

async function describeEnded(
  reader: QueueReader,
  state: "dead" | "done",
  { key, value }: KeyValue<string>,
  then: GetOptions,
): Promise<JobInfo> {
  const { dead, result } = reader.layout;
  const [id, job] = [key.slice((state === "dead" ? dead : result).length), decodeJob(value)];
  // The payload under a done job's id would be that of a later job.
  const data = state === "dead" ? await dataOf(reader, id, job, then) : parsed(job.data);
  return { ...describe(id, job, data), state, sinceMs: job.diedAtMs };
}

function describe(id: string, { attempts, error, extras = {}, failed }: StoredJob, data: unknown): JobInfo {
  const { priority = "normal", result, scheduledAtMs = null, stack = null } = extras;
  return {
    id,
    state: "waiting",
    data,
    priority,
    attempts,
    failures: failed,
    sinceMs: null,
    dueAtMs: null,
    worker: null,
    progress: undefined,
    result,
    error,
    stack,
    scheduledAtMs,
  };
}
