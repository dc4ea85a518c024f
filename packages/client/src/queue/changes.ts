// The administrative changes to a queue: pause, retry, promote, remove and purge. A job's "entry" is its key under
// `due`, and a "plain" name is an entry's name before a priority or mark is added. layout.ts describes all keys.
import type { Compare, RaftKvError } from "@raftkv/protocol";
import { invalid } from "../base/invalid.js";
import type { KeyValue } from "../model/key-value.js";
import { compare, del, get, put } from "../model/operations.js";
import type { Operation } from "../model/operations.js";
import { toOperation, txn } from "../model/txn.js";
import type { Txn } from "../model/txn.js";
import type { GetOptions, RequestOptions } from "../options/options.js";
import { Claims } from "./claims.js";
import { refreshWithin } from "./clock.js";
import { found, pages, prefixed } from "./context.js";
import type { QueueContext, QueueReader } from "./context.js";
import { timeOf } from "./observation/inspect.js";
import { dataOf } from "./observation/job-info.js";
import { damagedJob, decodeJob, dueMsOf, encodeJob, entryOf } from "./layout.js";
import type { Layout, StoredJob } from "./layout.js";
import { nameAfter, nameInLine } from "./lines.js";
import type { NamingClock } from "./lines.js";
import { backlogsWithJobs } from "./ordered/backlogs.js";
import { Folder, restartOf } from "./ordered/items.js";

/** What it takes to work out the change of a job. The console implements it on a node's store. */
export interface JobSource extends QueueReader {
  readonly clock: NamingClock;
}

/** The number of operations that it takes to remove one job, with the compares and the nested transaction. */
const REMOVAL_OPERATIONS = 9;
const PAGE = 128;
/** The TTL of the key that blocks a job during its promotion. An interrupted promotion delays the job this long. */
const BLOCK_TTL = { ttlSeconds: 30 };

export async function pauseQueue(context: QueueContext, options: RequestOptions): Promise<void> {
  const { isPaused } = await Claims.read(context, options);
  if (!isPaused) await context.client.put(context.layout.paused, "", options);
}

export async function deleteKey({ client }: QueueContext, key: string, options: RequestOptions) {
  const [result] = (await client.txn().then(del(key)).commit(options)).results;
  return result?.kind === "delete" && result.deleted > 0;
}

export async function retryJob(context: QueueContext, id: string, options: RequestOptions): Promise<boolean> {
  const deadKey = context.layout.dead + id;
  for (;;) {
    const { entries, revision } = await context.client.getRange(
      { start: deadKey, end: `${deadKey}\0` },
      options,
    );
    if (entries.length === 0) return restartKey(context, id, options);
    const retries = await retriesOf(context, entries, revision, options);
    if (retries.length === 0) throw damagedJob(id);
    if ((await commitEach(context, retries, options)) > 0) return true;
  }
}

/** Goes through the ids once, so a job that dies again meanwhile is not retried twice. */
export async function retryAllJobs(context: QueueContext, options: RequestOptions): Promise<number> {
  const { client, layout } = context;
  let retried = 0;
  const paging = { ...options, limit: pageOf(context) };
  for await (const { entries, revision } of pages(client, prefixed(layout.dead), paging))
    retried += await commitEach(context, await retriesOf(context, entries, revision, options), options);
  for await (const page of backlogsWithJobs(context, options))
    for (const { key, name } of page)
      if (name === undefined && (await restartKey(context, key, options))) retried += 1;
  return retried;
}

/** Gives a stopped key of an ordered queue a job. Returns false if the id is no such key. */
async function restartKey(context: QueueContext, key: string, options: RequestOptions): Promise<boolean> {
  return (await commitEach(context, [restartOf(context, key)], options)) > 0;
}

/** Returns a transaction for each of the dead jobs whose data is intact. */
async function retriesOf(
  context: QueueContext,
  dead: readonly KeyValue<string>[],
  revision: number,
  options: RequestOptions,
): Promise<Operation[]> {
  const isIntact = await Promise.all(dead.map((kv) => hasData(context, kv, { ...options, revision })));
  await refreshWithin(context.clock, options);
  return dead.filter((_, at) => isIntact[at]).map((kv) => retryOf(context, kv));
}

export async function hasData(
  reader: QueueReader,
  dead: KeyValue<string>,
  options: GetOptions,
): Promise<boolean> {
  const id = dead.key.slice(reader.layout.dead.length);
  return (await dataOf(reader, id, decodeJob(dead.value), options)) !== undefined;
}

/** Returns the transaction that gives a dead job all its attempts again. */
export function retryOf(source: JobSource, dead: KeyValue<string>): Operation {
  const id = dead.key.slice(source.layout.dead.length);
  const stored = decodeJob(dead.value);
  const extras = { ...stored.extras, stack: undefined };
  const job = { ...stored, id, failed: 0, crashes: 0, error: null, diedAtMs: null, extras };
  return unlessChanged(dead, [del(dead.key), ...placement(source, job)]);
}

/**
 * Returns the next step of a promotion (see `promoteJob`): the transaction that blocks the entry `kv`, or else the one
 * that moves it. `delay` is the entry's key under `delay`, and the claims must be read no earlier than that.
 */
export function promotionStep(
  source: JobSource,
  { delay, kv, name }: { name: string; kv: KeyValue; delay: KeyValue | null },
  blockTtl = BLOCK_TTL,
): { isMove: boolean; step: Operation } {
  const blockKey = source.layout.delay + name;
  // Workers ignore a key under `delay` that is older than the entry's version, so such a key is written again.
  if (delay === null || delay.modRevision < kv.modRevision)
    return { isMove: false, step: unlessChanged(kv, [put(blockKey, "", blockTtl)]) };
  const job = decodeJob(kv.value);
  const move = [del(kv.key), del(blockKey), ...placement(source, { ...job, id: job.id ?? name })];
  const isBlocked = compare(blockKey).createRevision.equals(delay.createRevision);
  return { isMove: true, step: unlessChanged(kv, move, isBlocked) };
}

/** Returns a nested transaction that applies the operations only if `kv` is still at the revision that was read. */
export function unlessChanged(
  kv: KeyValue,
  operations: readonly Operation[],
  ...others: Compare[]
): Operation {
  const isUnchanged = compare(kv.key).modRevision.equals(kv.modRevision);
  return toOperation(
    txn()
      .if(isUnchanged, ...others)
      .then(...operations),
  );
}

/** Puts a job into a new entry, which is due now. */
function placement({ clock, layout }: JobSource, stored: StoredJob & { id: string }): Operation[] {
  const name = nameInLine(nameAfter(clock, 0, stored.extras), stored.extras);
  return [put(layout.job + stored.id, name), put(layout.due + name, encodeJob(stored))];
}

/**
 * Makes a delayed job due now by moving it to a new entry. The job must not move once a worker has begun it, but a
 * worker's claim does not change the entry, so no compare can detect that. Instead (C21):
 * 1. A key under `delay` is written, which keeps workers from beginning the job.
 * 2. The claims are read, and the job moves only if none lists it.
 */
export async function promoteJob(
  context: QueueContext,
  id: string,
  options: RequestOptions,
): Promise<boolean> {
  const { client, layout } = context;
  // The key of step 1, once this call has written it. Every `break` gives up, and the key is then deleted again.
  let ownBlockKey: string | null = null;
  for (;;) {
    const name = (await client.get(layout.job + id, options))?.text() ?? id;
    const readEntryAndDelay = client.txn().then(get(layout.due + name), get(layout.delay + name));
    const [kv = null, delay = null] = (await readEntryAndDelay.commit(options)).results.map(found);
    if (kv === null) break;
    const job = decodeJob(kv.value);
    if ((job.id ?? name) !== id) break;
    if (job.isDamaged === true) throw damagedJob(id);
    const entry = entryOf(name, kv);
    const { isMove, step } = promotionStep(context, { name, kv, delay });
    if (isMove) {
      if ((await Claims.read(context, options)).holderOf(entry.version) !== null) break;
      if ((await commitEach(context, [step], options)) > 0) return true;
    } else {
      if (dueMsOf(name) <= (await timeOf(context, options))) break;
      await commitEach(context, [step], options);
      ownBlockKey = layout.delay + name;
    }
  }
  if (ownBlockKey !== null) await deleteKey(context, ownBlockKey, options);
  return false;
}

/** Refuses the job of a key with items, which would be left behind. */
export async function removeJob(
  context: QueueContext,
  id: string,
  options: RequestOptions,
): Promise<boolean> {
  const { client, layout } = context;
  for (;;) {
    const reads = [layout.job + id, layout.due + id, new Folder(layout, id).tail].map((key) => get(key));
    const { results } = await client
      .txn()
      .then(...reads, get(layout.result + id, { keysOnly: true }))
      .commit(options);
    const [pointer = null, firstEntry = null, tail = null, result = null] = results.map(found);
    if (tail !== null) throw hasItems(id);
    // A job without a key under `job` is still in its first entry, whose name is the id.
    const kv =
      pointer ?? (firstEntry !== null && decodeJob(firstEntry.value).id === null ? firstEntry : null);
    if (kv === null) return result !== null && deleteKey(context, layout.result + id, options);
    const step = unlessChanged(kv, removal(layout, id, pointer?.text() ?? id), lacksItems(layout, id));
    if ((await commitEach(context, [step], options)) > 0) return true;
  }
}

/** The condition for removing a job alone. */
export function lacksItems(layout: Layout, id: string): Compare {
  return compare(new Folder(layout, id).tail).version.equals(0);
}

/** A purge spares a key whose items were added meanwhile. */
function unlessItems(error: RaftKvError): false {
  if (error.code === "INVALID_ARGUMENT") return false;
  throw error;
}

function hasItems(key: string): Error {
  return invalid(
    `${JSON.stringify(key)} is a key with items in an ordered queue: skip its dead item, or remove the key with all its items`,
  );
}

export async function purgeJobs(
  context: QueueContext,
  which: "dead" | "done" | "all",
  options: RequestOptions,
  removeItems = () => Promise.resolve(0),
): Promise<number> {
  const { clock, layout } = context;
  const purge = new Purge(context, options);
  if (which === "done") return purge.deleteKeys(layout.result);
  const startRevision = await purge.revisionNow();
  if (which === "dead") {
    // The items behind a dead one have not failed, so removing them along with it would be a surprise.
    for await (const page of backlogsWithJobs(context, { ...options, revision: startRevision }))
      for (const { key, name } of page) if (!name) throw hasItems(key);
    return purge.removeJobs("dead");
  }
  let removed = await removeItems();
  // Results are deleted first. Removing a job also deletes an earlier result with its id, which would go uncounted.
  removed += await purge.deleteKeys(layout.result);
  removed += await purge.removeJobs("due");
  removed += await purge.removeJobs("dead");
  removed += await purge.removeMovedJobs();
  // A claim from before the purge lists only entries that are gone now.
  for (const prefix of [layout.claim, layout.claimed])
    await purge.deleteKeys(prefix, { maxCreateRevision: startRevision });
  removed += await purge.deleteKeys(layout.result);
  await deleteKey(context, layout.ordered, options);
  await clock.erase(options);
  return removed;
}

/** The passes of `purgeJobs`. Each goes through one prefix page by page, and returns how much it has removed. */
class Purge {
  readonly #context: QueueContext;
  readonly #options: RequestOptions;
  readonly #pageSize: number;

  constructor(context: QueueContext, options: RequestOptions) {
    this.#context = context;
    this.#options = options;
    this.#pageSize = pageOf(context);
  }

  async revisionNow(): Promise<number> {
    const { client, layout } = this.#context;
    return (await client.txn().then(get(layout.job)).commit(this.#options)).revision;
  }

  async deleteKeys(prefix: string, filter: { maxCreateRevision?: number } = {}): Promise<number> {
    let deleted = 0;
    for await (const { entries } of this.#pages(prefix, { ...filter, keysOnly: true })) {
      const deletions = entries.map(({ key }) => txn().then(del(key)));
      deleted += await commitEach(this.#context, deletions, this.#options);
    }
    return deleted;
  }

  async removeJobs(state: "due" | "dead"): Promise<number> {
    const { layout } = this.#context;
    const prefix = layout[state];
    let removed = 0;
    for await (const { entries } of this.#pages(prefix, {})) {
      const removals = entries.map(({ key, value }) => {
        const nameOrId = key.slice(prefix.length);
        const id = state === "due" ? (decodeJob(value).id ?? nameOrId) : nameOrId;
        return txn()
          .if(compare(key).version.greaterThan(0), lacksItems(layout, id))
          .then(...removal(layout, id, state === "due" ? nameOrId : ""));
      });
      removed += await commitEach(this.#context, removals, this.#options);
    }
    return removed;
  }

  /** A job that has failed or was retried meanwhile has a new entry, which `removeJobs` may have missed. */
  async removeMovedJobs(): Promise<number> {
    const prefix = this.#context.layout.job;
    const maxCreateRevision = await this.revisionNow();
    let removed = 0;
    for await (const { entries } of this.#pages(prefix, { keysOnly: true, maxCreateRevision }))
      for (const { key } of entries)
        if (await removeJob(this.#context, key.slice(prefix.length), this.#options).catch(unlessItems))
          removed += 1;
    return removed;
  }

  #pages(prefix: string, selection: { keysOnly?: boolean; maxCreateRevision?: number }) {
    const paging = { ...this.#options, ...selection, limit: this.#pageSize };
    return pages(this.#context.client, prefixed(prefix), paging);
  }
}

/** Deletes every key that an unfinished job can have. `name` is that of its entry, and is empty for a dead job. */
export function jobDeletions(
  { dead, delay, due, job, payload }: Layout,
  id: string,
  name: string,
): Operation[] {
  return [job + id, payload + id, dead + id, due + name, delay + name].map((key) => del(key));
}

/** Deletes a job, and an earlier result under its id, which would show it as done. */
export function removal(layout: Layout, id: string, name: string): Operation[] {
  return [...jobDeletions(layout, id, name), del(layout.result + id)];
}

/** Commits independent transactions together, and returns the number of those that succeeded. */
export async function commitEach(
  { client }: QueueContext,
  all: readonly (Operation | Txn)[],
  options: RequestOptions,
) {
  const { results } = await client
    .txn()
    .then(...all)
    .commit(options);
  return results.filter((result) => result.kind === "txn" && result.succeeded).length;
}

/** Returns how many jobs one transaction can remove or retry. */
export function pageOf({ limits }: Pick<QueueContext, "limits">): number {
  return Math.max(1, Math.min(PAGE, Math.floor(limits().operationsInTxn / REMOVAL_OPERATIONS)));
}
