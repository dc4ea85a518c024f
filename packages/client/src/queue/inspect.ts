// Reads and changes a queue from outside of its workers.
import type { RaftKvError } from "@raftkv/protocol";
import type { KeyValue } from "../key-value.js";
import { compare, del, get, put } from "../operations.js";
import type { Operation } from "../operations.js";
import { REQUEST_OPTIONS } from "../options/options.js";
import type { RequestOptions } from "../options/options.js";
import { pause, requestOptionsOf } from "../recipes/waiting-line.js";
import { waitWithin } from "../requests/wait-within.js";
import { txn } from "../txn.js";
import { decodeJson } from "../values/schema.js";
import { isOutage } from "./batcher.js";
import { found } from "./context.js";
import type { QueueClient, QueueContext } from "./context.js";
import { QUEUES_PREFIX, damagedJob, decodeDeath, decodeJob, dueText } from "./layout.js";
import { encodeJob, endOf, entryOf, idOf } from "./layout.js";
import type { Death, Layout } from "./layout.js";

export interface QueueCounts {
  /** The jobs that are due and have no worker yet. */
  readonly waiting: number;
  /** The jobs whose delay or backoff has not passed. */
  readonly delayed: number;
  readonly active: number;
  readonly dead: number;
}

export interface DeadJob extends Death {
  readonly id: string;
  /** The schema has not checked this data, since it may be what the job died of. It is undefined if it is not JSON. */
  readonly data: unknown;
}

const DEAD_PAGE = 32;
/** The number of operations that it takes to remove one job, with the compare and the nested transaction. */
const REMOVAL_OPERATIONS = 6;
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
  const ranges = [
    { start: layout.due, end: layout.due + next },
    { start: layout.due + next, end: endOf(layout.due) },
    { start: layout.delay, end: layout.delay + next },
    { start: layout.claim, end: layout.claim + next },
    { start: layout.claim + next, end: endOf(layout.claim) },
    { prefix: layout.dead },
  ];
  const { revision } = await client.txn().then(get(layout.due)).commit(options);
  const counts = await Promise.all(ranges.map((range) => client.count(range, { ...options, revision })));
  // A worker's clock may be a little ahead of this one, so a job that seems not to be due may be claimed already.
  const [due = 0, later = 0, held = 0, claimed = 0, claimedEarly = 0, dead = 0] = counts;
  return {
    waiting: due - held - claimed,
    delayed: later + held - claimedEarly,
    active: claimed + claimedEarly,
    dead,
  };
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
    const idOfKey = ({ key }: KeyValue<string>): string => key.slice(layout.dead.length);
    const reads = entries.map((kv) => client.get(layout.job + idOfKey(kv), { ...options, revision }));
    const jobs = await Promise.all(reads);
    yield* entries.map((kv, at) => ({
      id: idOfKey(kv),
      data: dataOf(jobs[at] ?? null),
      ...decodeDeath(kv.value),
    }));
  }
}

function dataOf(kv: KeyValue | null): unknown {
  const data = kv === null ? undefined : decodeJob(kv.value)?.data;
  try {
    return data === undefined ? undefined : decodeJson(data, null);
  } catch {
    return undefined;
  }
}

export async function retryJob(context: QueueContext, id: string, options: RequestOptions): Promise<boolean> {
  const { client, clock, layout } = context;
  const [jobKey, deadKey] = [layout.job + id, layout.dead + id];
  for (;;) {
    const { results } = await client.txn().then(get(jobKey), get(deadKey)).commit(options);
    const [kv, death] = [found(results[0]), found(results[1])];
    if (death === null) return false;
    const job = kv === null ? null : decodeJob(kv.value);
    if (job === null) throw damagedJob(id);
    await refreshWithin(context, options);
    const place = clock.placeAfter(0);
    const value = encodeJob({ header: { ...job.header, place, error: null }, data: job.data });
    const { succeeded } = await client
      .txn()
      .if(compare(deadKey).modRevision.equals(death.modRevision))
      .then(del(deadKey), put(jobKey, value), put(layout.due + entryOf(place, id), "0"))
      .commit(options);
    if (succeeded) return true;
  }
}

export async function removeJob(
  context: QueueContext,
  id: string,
  options: RequestOptions,
): Promise<boolean> {
  const { client, layout } = context;
  for (;;) {
    const kv = await client.get(layout.job + id, options);
    if (kv === null) return false;
    // The entry of a damaged job is unknown. The worker that claims the entry finds no job, and deletes the entry.
    const place = decodeJob(kv.value)?.header.place;
    const { succeeded } = await client
      .txn()
      .if(compare(kv.key).modRevision.equals(kv.modRevision))
      .then(
        del(kv.key),
        del(layout.dead + id),
        ...(place === undefined ? [] : dropEntry(layout, entryOf(place, id))),
      )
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
  const fitting = Math.floor((limits()?.operationsInTxn ?? Infinity) / REMOVAL_OPERATIONS);
  const limit = Math.max(1, Math.min(PURGE_PAGE, fitting));
  let removed = 0;
  const { revision } = await client.txn().then(get(layout.job)).commit(options);
  for (const prefix of which === "all" ? [layout.due, layout.dead] : [layout.dead]) {
    for await (const { entries } of pages(client, prefix, { ...options, limit, keysOnly: true })) {
      const removals = entries.map(({ key }) => {
        const rest = key.slice(prefix.length);
        const id = prefix === layout.due ? idOf(rest) : rest;
        const own = prefix === layout.due ? dropEntry(layout, rest) : [del(key)];
        return txn()
          .if(compare(key).version.greaterThan(0))
          .then(...own, ...(id === null ? [] : [del(layout.job + id)]));
      });
      const { results } = await client
        .txn()
        .then(...removals)
        .commit(options);
      removed += results.filter((result) => result.kind === "txn" && result.succeeded).length;
    }
  }
  if (which === "dead") return removed;
  // A job that fails or is retried meanwhile gets a new entry, which the pass may have missed. Its own key stays.
  for await (const { entries } of pages(client, layout.job, { ...options, limit, keysOnly: true }))
    for (const { createRevision, key } of entries)
      if (createRevision <= revision && (await removeJob(context, key.slice(layout.job.length), options)))
        removed += 1;
  await clock.erase(options);
  return removed;
}

function dropEntry(layout: Layout, entry: string): Operation[] {
  return [layout.due, layout.claim, layout.delay].map((prefix) => del(prefix + entry));
}

/** Reads each page at the latest revision, so that a slow caller never meets a compaction. */
async function* pages(
  client: QueueClient,
  prefix: string,
  options: RequestOptions & { limit: number; keysOnly?: boolean },
) {
  for (let start = prefix; ;) {
    const page = await client.getRange({ start, end: endOf(prefix) }, options);
    const last = page.entries.at(-1);
    if (last === undefined) return;
    yield page;
    if (!page.more) return;
    start = `${last.key}\0`;
  }
}
