// Reads and changes a queue from outside of its workers.
import type { RaftKvError } from "@raftkv/protocol";
import { compare, del, get, put } from "../model/operations.js";
import type { Operation } from "../model/operations.js";
import { REQUEST_OPTIONS } from "../options/options.js";
import type { GetOptions, RequestOptions } from "../options/options.js";
import type { RangeOptions } from "../kv/range-query.js";
import { pause, requestOptionsOf } from "../recipes/waiting-line.js";
import { waitWithin } from "../requests/wait-within.js";
import { txn } from "../model/txn.js";
import { decodeJson } from "../model/schema.js";
import { isOutage } from "./batcher.js";
import { Claims, readVersions } from "./claims.js";
import { found } from "./context.js";
import type { QueueClient, QueueContext } from "./context.js";
import { QUEUES_PREFIX, damagedJob, decodeJob, dueText, encodeJob, endOf } from "./layout.js";
import type { Layout, StoredJob } from "./layout.js";

export interface QueueCounts {
  /** The jobs that are due and have no worker yet. */
  readonly waiting: number;
  /** The jobs whose delay or backoff has not passed. */
  readonly delayed: number;
  readonly active: number;
  readonly dead: number;
}

export interface DeadJob {
  readonly id: string;
  /** The number of attempts that were made. */
  readonly attempts: number;
  readonly error: string;
  readonly diedAtMs: number;
  /** The schema has not checked this data, since it may be what the job died of. It is undefined if it is not JSON. */
  readonly data: unknown;
}

const DEAD_PAGE = 32;
/** The number of operations that it takes to remove one job, with the compare and the nested transaction. */
const REMOVAL_OPERATIONS = 7;
const PURGE_PAGE = 128;

/** Refreshes the clock. Other callers share the request, so the options only limit this caller's wait. */
export async function refreshWithin({ clock }: QueueContext, options: RequestOptions): Promise<void> {
  if (clock.isFresh) return;
  let isWaiting = true;
  const read = async (): Promise<void> => {
    for (let tries = 0; ; tries += 1) {
      try {
        return await clock.refresh();
      } catch (error) {
        // The shared request has the client's timeout, and this caller may have allowed more time.
        if (options.timeoutMs === undefined || !isOutage(error)) throw error;
        await pause(tries, null);
        if (!isWaiting) return;
      }
    }
  };
  const reading = read();
  reading.catch(() => {});
  const late = (ms: number): string => `the cluster did not tell its time within ${ms} ms`;
  await waitWithin(reading, options, late).finally(() => (isWaiting = false));
}

/** Finds each name with one read, which skips the other keys of the queue before it. */
export async function* listQueues(
  client: QueueClient,
  given: RequestOptions,
): AsyncGenerator<string, void, undefined> {
  REQUEST_OPTIONS.check("queues", given);
  const [options, end] = [{ ...requestOptionsOf(given), limit: 1, keysOnly: true }, endOf(QUEUES_PREFIX)];
  for (let start = Buffer.from(QUEUES_PREFIX); ;) {
    const [first] = (await client.getRange({ start, end }, options)).entries;
    if (first === undefined) return;
    const key = Buffer.from(first.key);
    const slash = key.indexOf("/", QUEUES_PREFIX.length);
    const name = /^([^/\p{Cc}]+)\/v1\//u.exec(key.toString("utf8", QUEUES_PREFIX.length))?.[1];
    if (name !== undefined) yield name;
    // A key that belongs to no queue is skipped with its folder, or up to where a queue in that folder would begin.
    const folder = key.subarray(0, slash === -1 ? key.length : slash);
    const version = Buffer.concat([folder, Buffer.from("/v1/")]);
    if (slash === -1) start = Buffer.concat([key, Buffer.of(0)]);
    else start = key.compare(version) < 0 ? version : Buffer.concat([folder, Buffer.from("0")]);
  }
}

export async function countJobs(context: QueueContext, options: RequestOptions): Promise<QueueCounts> {
  const { client, layout } = context;
  const { entries } = await client.getRange({ prefix: layout.due }, { ...options, limit: 1 });
  // Reading the time is a write, which must not create a queue that does not exist.
  const next = dueText((entries.length === 0 ? Date.now() : await timeOrOwn(context, options)) + 1);
  const claims = await Claims.read(context, options);
  const then = { ...options, revision: claims.revision };
  const [counts, active] = await Promise.all([
    Promise.all(countedRanges(layout, next).map((range) => client.count(range, then))),
    readVersions(context, claims.heldByLiveShifts(), then),
  ]);
  return sumCounts(counts, active, next);
}

/** Returns the ranges of the due, later, held back and dead entries. `next` is the first time that is not due. */
export function countedRanges({ dead, delay, due }: Layout, next: string) {
  return [
    { start: due, end: due + next },
    { start: due + next, end: endOf(due) },
    { start: delay, end: delay + next },
    { start: dead, end: endOf(dead) },
  ];
}

export function sumCounts(
  [due = 0, later = 0, held = 0, dead = 0]: readonly number[],
  active: readonly { readonly name: string }[],
  next: string,
): QueueCounts {
  // A worker's clock may be a little ahead of this one, so a job that seems not to be due may be claimed already.
  const early = active.filter(({ name }) => name >= next).length;
  const waiting = due - held - (active.length - early);
  return { waiting, delayed: later + held - early, active: active.length, dead };
}

/** Falls back on this machine's clock if the cluster takes no write, for example from a user who may only read. */
async function timeOrOwn(context: QueueContext, options: RequestOptions): Promise<number> {
  try {
    await refreshWithin(context, options);
    return context.clock.latestMs;
  } catch (error) {
    const { code } = error as Partial<RaftKvError>;
    if (code === "PERMISSION_DENIED" || code === "NO_SPACE" || code === "TOO_LARGE") return Date.now();
    throw error;
  }
}

export async function* listDeadJobs(context: QueueContext, options: RequestOptions): AsyncGenerator<DeadJob> {
  const { client, layout } = context;
  for await (const { entries, revision } of pages(client, layout.dead, { ...options, limit: DEAD_PAGE })) {
    const reads = entries.map(async ({ key, value }): Promise<DeadJob> => {
      const [id, job] = [key.slice(layout.dead.length), decodeJob(value)];
      const data = await dataOf(context, id, job, { ...options, revision });
      const error = job.error ?? "the error is not known";
      return { id, data, attempts: job.failed, error, diedAtMs: job.diedAtMs ?? 0 };
    });
    yield* await Promise.all(reads);
  }
}

/** Resolves with undefined if the data is missing or is not JSON. */
async function dataOf(
  { client, layout }: QueueContext,
  id: string,
  { data }: StoredJob,
  options: GetOptions,
): Promise<unknown> {
  const payload = data.length === 0 ? await client.get(layout.payload + id, options) : null;
  try {
    return decodeJson(payload?.value ?? data, null);
  } catch {
    return undefined;
  }
}

export async function retryJob(context: QueueContext, id: string, options: RequestOptions): Promise<boolean> {
  const { client, clock, layout } = context;
  const deadKey = layout.dead + id;
  for (;;) {
    const { results, revision } = await client.txn().then(get(deadKey)).commit(options);
    const kv = found(results[0]);
    if (kv === null) return false;
    const job = decodeJob(kv.value);
    if ((await dataOf(context, id, job, { ...options, revision })) === undefined) throw damagedJob(id);
    await refreshWithin(context, options);
    const { succeeded } = await client
      .txn()
      .if(compare(deadKey).modRevision.equals(kv.modRevision))
      .then(...revival(layout, id, job, clock.nameAfter(0)))
      .commit(options);
    if (succeeded) return true;
  }
}

/** Gives a dead job all its attempts again, in a new entry called `name`. */
export function revival(
  { dead, due, job }: Layout,
  id: string,
  stored: StoredJob,
  name: string,
): Operation[] {
  const value = encodeJob({ ...stored, id, failed: 0, error: null, diedAtMs: null });
  return [del(dead + id), put(job + id, name), put(due + name, value)];
}

export async function removeJob(
  context: QueueContext,
  id: string,
  options: RequestOptions,
): Promise<boolean> {
  const { client, layout } = context;
  for (;;) {
    const { results } = await client
      .txn()
      .then(get(layout.job + id), get(layout.due + id))
      .commit(options);
    const [pointer, first] = [found(results[0]), found(results[1])];
    // A job without a key under `job` is still in its first entry, whose name is the id.
    const kv = pointer ?? (first !== null && decodeJob(first.value).id === null ? first : null);
    if (kv === null) return false;
    const { succeeded } = await client
      .txn()
      .if(compare(kv.key).modRevision.equals(kv.modRevision))
      .then(...removal(layout, id, pointer?.text() ?? id))
      .commit(options);
    if (succeeded) return true;
  }
}

export async function purgeJobs(
  context: QueueContext,
  which: "dead" | "all",
  options: RequestOptions,
): Promise<number> {
  const { client, clock, layout, limits } = context;
  const limit = Math.max(1, Math.min(PURGE_PAGE, Math.floor(limits().operationsInTxn / REMOVAL_OPERATIONS)));
  const revisionNow = async (): Promise<number> =>
    (await client.txn().then(get(layout.job)).commit(options)).revision;
  const startRevision = await revisionNow();
  let removed = 0;
  for (const prefix of which === "all" ? [layout.due, layout.dead] : [layout.dead]) {
    for await (const { entries } of pages(client, prefix, { ...options, limit })) {
      const removals = entries.map(({ key, value }) => {
        const rest = key.slice(prefix.length);
        const keys =
          prefix === layout.due
            ? removal(layout, decodeJob(value).id ?? rest, rest)
            : removal(layout, rest, "");
        return txn()
          .if(compare(key).version.greaterThan(0))
          .then(...keys);
      });
      const { results } = await client
        .txn()
        .then(...removals)
        .commit(options);
      removed += results.filter((result) => result.kind === "txn" && result.succeeded).length;
    }
  }
  if (which === "dead") return removed;
  // A job that has failed or was retried meanwhile has a new entry, which the pass may have missed.
  const moved = { ...options, limit, keysOnly: true, maxCreateRevision: await revisionNow() };
  for await (const { entries } of pages(client, layout.job, moved))
    for (const { key } of entries)
      if (await removeJob(context, key.slice(layout.job.length), options)) removed += 1;
  // A claim from before the purge lists only entries that are gone now.
  const spent = { ...moved, maxCreateRevision: startRevision };
  for await (const { entries } of pages(client, layout.claim, spent))
    await client
      .txn()
      .then(...entries.map(({ key }) => del(key)))
      .commit(options);
  await clock.erase(options);
  return removed;
}

/** Deletes every key that a job can have. `name` is that of its entry, and is empty for a dead job. */
function removal({ dead, delay, due, job, payload }: Layout, id: string, name: string): Operation[] {
  return [job + id, payload + id, dead + id, due + name, delay + name].map((key) => del(key));
}

/** Reads each page at the latest revision, so that a slow caller never meets a compaction. */
async function* pages(client: QueueClient, prefix: string, options: RangeOptions) {
  for (let start = prefix; ;) {
    const page = await client.getRange({ start, end: endOf(prefix) }, options);
    const last = page.entries.at(-1);
    if (last === undefined) return;
    yield page;
    if (!page.more) return;
    start = `${last.key}\0`;
  }
}
