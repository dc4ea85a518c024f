// Implements `queue.get` and `queue.list`. A waiting, delayed or active job has an "entry", a key under `due`, and is
// active if a live worker's claim holds that entry. Dead and done jobs are under `dead` and `result` (see layout.ts).
import type { KeyValue } from "../../model/key-value.js";
import type { GetOptions, RequestOptions } from "../../options/options.js";
import { Claims, claimedAtMsOf, readVersions } from "../claims.js";
import { pages, parsed } from "../context.js";
import type { QueueReader } from "../context.js";
import type { Priority } from "../extras.js";
import { decodeJob, dueMsOf, dueText, endOf, entryOf } from "../layout.js";
import type { Entry, Layout, StoredJob } from "../layout.js";
import { backlogsWithJobs } from "../ordered/backlogs.js";
import { Folder, findItem, idOf, keyJob, readCounters, readItem } from "../ordered/items.js";
import { LINES, readyAtMsOf } from "../lines.js";

export const JOB_STATES = [
  "waiting",
  "delayed",
  "active",
  "dead",
  "done",
] as const satisfies readonly JobState[];

/**
 * Where a job is: due and "waiting" for a worker, "delayed" by its delay or backoff, "active" in a worker, "dead" after
 * its last failure, or "done" and kept for its `keepMs`.
 */
export type JobState = "waiting" | "delayed" | "active" | "dead" | "done";

/**
 * A job as `queue.get`, `list` and `wait` return it. A field that does not apply is null, or undefined if it holds
 * JSON.
 */
export interface JobInfo<Result = unknown> {
  /** The job's id. */
  readonly id: string;
  /** The job's state when it was read. */
  readonly state: JobState;
  /**
   * The job's data, which the schema has not checked. It is undefined if it is not JSON, or if the job is done and had
   * more than 1 KiB.
   */
  readonly data: unknown;
  /** The priority that the job was added with. */
  readonly priority: Priority;
  /** The number of attempts that the job may have. */
  readonly attempts: number;
  /** The number of attempts that have failed. */
  readonly failures: number;
  /** The Unix time at which the job became due, was claimed, died or finished. It is null for a delayed job. */
  readonly sinceMs: number | null;
  /** The Unix time at which a delayed job is due. */
  readonly dueAtMs: number | null;
  /** The `host:pid` of an active job's worker. */
  readonly worker: string | null;
  /** The last value that the handler of an active job has given to `job.progress`. */
  readonly progress: unknown;
  /** What the handler of a done job has returned. */
  readonly result: Result | undefined;
  /** The error of the last attempt that failed: up to 2,000 characters of its message and those of eight causes. */
  readonly error: string | null;
  /** The first six frames of that error's stack. */
  readonly stack: string | null;
  /** The name of the schedule that has added the job. */
  readonly schedule: string | null;
  /** The Unix time for which that schedule has added the job. */
  readonly scheduledAtMs: number | null;
  /** Set if the result of a done job could not be stored. `error` then says why. */
  readonly isResultLost?: true;
  /** The key of an ordered queue's item. */
  readonly key?: string;
  /** Set if `id` is a key of an ordered queue: the number of its items. */
  readonly items?: number;
  /** Set with `items`: the id of the key's first item, whose data is in `data`. */
  readonly itemId?: string | null;
}

/** The claims of a queue at one revision, and the time that separates waiting from delayed jobs. */
export interface Moment {
  readonly claims: Claims;
  readonly nowMs: number;
}

const PAGE = 32;
export const STOPPED = "a removal or an import of this key has not ended: retry the key, or remove it";

/** Resolves with undefined if the data is missing or is not JSON. */
export async function dataOf(
  { client, layout }: QueueReader,
  id: string,
  { data }: StoredJob,
  options: GetOptions,
): Promise<unknown> {
  return parsed(data.length > 0 ? data : (await client.get(layout.payload + id, options))?.value);
}

/** What is in the queue hides a finished job with the same id. In an ordered queue, `id` is a key or an item's id. */
export async function readJob(
  reader: QueueReader,
  id: string,
  nowMs: number,
  options: RequestOptions,
): Promise<JobInfo | null> {
  const claims = await Claims.read(reader, options);
  const atRevision = { ...options, revision: claims.revision };
  const job = await readUnfinished(reader, id, { claims, nowMs }, atRevision);
  if (job !== null) return job;
  const [item, stopped] = await Promise.all([
    readOwnItem(reader, id, { claims, nowMs }, atRevision),
    withItems(reader, stoppedKey(id), atRevision),
  ]);
  return item ?? (stopped.items === undefined ? null : stopped);
}

/** Reads an item by its own id, or else whatever is done and kept under that id. */
export async function readOwnItem(reader: QueueReader, id: string, moment: Moment, atRevision: GetOptions) {
  const { client, layout } = reader;
  const read = (key: string) => client.get(key, atRevision);
  const [item, done] = await Promise.all([findItem(layout, id, read), read(layout.result + id)]);
  if (!item?.kv) return done && describeEnded(reader, "done", done, atRevision);
  const { key } = item.note;
  const job = (await readUnfinished(reader, key, moment, atRevision)) ?? stoppedKey(key);
  const { itemId, items: _, ...first } = await withItems(reader, job, atRevision);
  const waiting = describe(id, keyJob(key, { attempts: job.attempts, backoffMs: 0 }), parsed(item.kv.value));
  return { ...(itemId === id ? first : waiting), id, key };
}

/** Reads a key of an ordered queue, whatever its job is. Its `items` are missing if it has none. */
export async function readKey(reader: QueueReader, key: string, moment: Moment, atRevision: GetOptions) {
  const job = (await readUnfinished(reader, key, moment, atRevision)) ?? stoppedKey(key);
  return withItems(reader, job, atRevision);
}

/** The key under `job` points to the name of the job's entry. A job without that key has its entry's name as its id. */
async function readUnfinished(reader: QueueReader, id: string, moment: Moment, atRevision: GetOptions) {
  const { client, layout } = reader;
  const [pointer, dead] = await Promise.all([
    client.get(layout.job + id, atRevision),
    client.get(layout.dead + id, atRevision),
  ]);
  const name = pointer?.text() || id;
  const kv = await client.get(layout.due + name, atRevision);
  if (kv !== null && (decodeJob(kv.value).id ?? name) === id)
    return describeEntry(reader, entryOf(name, kv), moment, atRevision);
  return dead && describeEnded(reader, "dead", dead, atRevision);
}

/** A key without a job needs its operator, and so counts as dead. */
function stoppedKey(key: string): JobInfo {
  return { ...describe(key, keyJob(key), key), state: "dead", error: STOPPED };
}

/** Shows the first item in the place of a key's job. It returns the job as it is if its id is no key with items. */
async function withItems(reader: QueueReader, job: JobInfo, atRevision: GetOptions): Promise<JobInfo> {
  if (job.items !== undefined) return job;
  const folder = new Folder(reader.layout, job.id);
  const { first, items } = await readCounters(reader, folder, atRevision);
  if (items === 0) return job;
  const item = await readItem(reader, folder, first, atRevision);
  return { ...job, key: job.id, items, itemId: idOf(reader, item), data: parsed(item.kv?.value) };
}

/** Describes a job that is not done. One whose data is its id may be that of a key. */
async function describeUnfinished(reader: QueueReader, id: string, job: StoredJob, atRevision: GetOptions) {
  const info = describe(id, job, await dataOf(reader, id, job, atRevision));
  return info.data === id ? withItems(reader, info, atRevision) : info;
}

/** One page of a listing, which may be empty. `after` is the cursor for the next page. */
export interface JobPage {
  readonly jobs: readonly JobInfo[];
  readonly after: string;
}

/** Each page has a revision of its own, so a job that changes its state meanwhile may be missed. */
export async function* readJobs(
  reader: QueueReader,
  { after = "", nowMs, state }: { state: JobState; nowMs: number; after?: string },
  options: RequestOptions,
): AsyncGenerator<JobPage> {
  if (state === "active") {
    yield* readActiveJobs(reader, after, nowMs, options);
    return;
  }
  // The cursor is the index of a range, as one digit, followed by the last key without its prefix.
  for (const [at, { from, prefix, to }] of rangesOf(reader.layout, state, nowMs).entries()) {
    const isBeforeCursor = `${at + 1}` <= after;
    if (isBeforeCursor) continue;
    const containsCursor = `${at}` < after;
    const start = containsCursor ? `${after.slice(1)}\0` : from;
    const range = { start: prefix + start, end: to === null ? endOf(prefix) : prefix + to };
    for await (const { entries, revision } of pages(reader.client, range, { ...options, limit: PAGE })) {
      const atRevision = { ...options, revision };
      const jobs =
        state === "dead" || state === "done"
          ? await Promise.all(entries.map((kv) => describeEnded(reader, state, kv, atRevision)))
          : await describeEntries(reader, prefix, entries, nowMs, atRevision);
      const last = entries.at(-1)?.key.slice(prefix.length);
      yield { jobs: jobs.filter((job) => job.state === state), after: `${at}${last}` };
    }
  }
  if (state !== "dead") return;
  const atRevision = { ...options, revision: (await Claims.read(reader, options)).revision };
  for await (const page of backlogsWithJobs(
    reader,
    atRevision,
    after.startsWith("1") ? after.slice(1) : undefined,
  ))
    for (const { key } of page.filter(({ name }) => name === undefined))
      yield { jobs: [await withItems(reader, stoppedKey(key), atRevision)], after: `1${key}` };
}

/** Active jobs are found through the claims, so the cursor `after` is an entry's version. */
async function* readActiveJobs(
  reader: QueueReader,
  after: string,
  nowMs: number,
  options: RequestOptions,
): AsyncGenerator<JobPage> {
  const claims = await Claims.read(reader, options);
  const atRevision = { ...options, revision: claims.revision };
  const versions = claims.heldByLiveEpochs().filter((version) => version > after);
  versions.sort();
  for (let at = 0; at < versions.length; at += PAGE) {
    const page = versions.slice(at, at + PAGE);
    const list = await readVersions(reader, page, atRevision);
    const jobs = list.map((entry) => describeEntry(reader, entry, { claims, nowMs }, atRevision));
    yield { jobs: await Promise.all(jobs), after: page.at(-1) ?? "" };
  }
}

/**
 * Returns the key ranges that may contain jobs of a state, from the highest priority to the lowest. A line holds the
 * entries of one priority, sorted by due time. A job is delayed if that time is after `nowMs`, or if it still has a key
 * under `delay`. A null `to` means the end of the prefix.
 */
function rangesOf({ dead, delay, due, result }: Layout, state: Exclude<JobState, "active">, nowMs: number) {
  if (state === "dead" || state === "done")
    return [{ prefix: state === "dead" ? dead : result, from: "", to: null }];
  return LINES.flatMap(({ end, start }) => {
    const next = start + dueText(nowMs + 1);
    if (state === "waiting") return [{ prefix: due, from: start, to: next }];
    return [
      { prefix: delay, from: start, to: next },
      { prefix: due, from: next, to: end },
    ];
  });
}

/** `keys` lie under `prefix`, which is that of the entries or of their delays. */
async function describeEntries(
  reader: QueueReader,
  prefix: string,
  keys: readonly KeyValue<string>[],
  nowMs: number,
  atRevision: GetOptions,
): Promise<JobInfo[]> {
  const { client, layout } = reader;
  const claims = await Claims.read(reader, atRevision);
  const read = async (kv: KeyValue<string>): Promise<JobInfo[]> => {
    const name = kv.key.slice(prefix.length);
    const entryKv = prefix === layout.due ? kv : await client.get(layout.due + name, atRevision);
    return entryKv === null
      ? []
      : [await describeEntry(reader, entryOf(name, entryKv), { claims, nowMs }, atRevision)];
  };
  return (await Promise.all(keys.map(read))).flat();
}

async function describeEntry(
  reader: QueueReader,
  { name, value, version }: Entry,
  { claims, nowMs }: Moment,
  atRevision: GetOptions,
): Promise<JobInfo> {
  const { client, layout } = reader;
  const job = decodeJob(value);
  const holder = claims.holderOf(version);
  const id = job.id ?? name;
  const info = await describeUnfinished(reader, id, job, atRevision);
  if (holder !== null && claims.isAlive(holder.epoch)) {
    const progress = parsed((await client.get(layout.progress + version, atRevision))?.value);
    const worker = claims.workerOf(holder.epoch);
    return { ...info, state: "active", worker, sinceMs: claimedAtMsOf(holder), progress };
  }
  if (dueMsOf(name) > nowMs || (await client.get(layout.delay + name, atRevision)) !== null)
    return { ...info, state: "delayed", dueAtMs: readyAtMsOf(name) };
  return { ...info, sinceMs: readyAtMsOf(name) };
}

export async function describeEnded(
  reader: QueueReader,
  state: "dead" | "done",
  { key, value }: KeyValue<string>,
  atRevision: GetOptions,
): Promise<JobInfo> {
  const prefix = state === "dead" ? reader.layout.dead : reader.layout.result;
  const id = key.slice(prefix.length);
  const job = decodeJob(value);
  // A done job's payload has been deleted, so a payload under its id would belong to a later job.
  const info =
    state === "dead"
      ? await describeUnfinished(reader, id, job, atRevision)
      : describe(id, job, parsed(job.data));
  return { ...info, state, sinceMs: job.diedAtMs };
}

function describe(id: string, { attempts, error, extras = {}, failed }: StoredJob, data: unknown): JobInfo {
  const { priority = "normal", result, schedule = null, scheduledAtMs = null, stack = null } = extras;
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
    schedule,
    scheduledAtMs,
    ...(extras.isResultLost && { isResultLost: true }),
    ...(extras.key !== undefined && { key: extras.key }),
  };
}
