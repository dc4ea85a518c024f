// Adds items to an ordered queue. An item gets its number at the commit, so that an add never repeats a function (C35).
import { RaftKvError } from "@raftkv/protocol";
import { delay, performance, setImmediate } from "@raftkv/base/timers";
import { KeyValue } from "../../model/key-value.js";
import { toMilliseconds } from "../../options/options.js";
import type { RequestOptions } from "../../options/options.js";
import type { Attempt, LateWriter } from "../../recipes/stm-attempt.js";
import { transact } from "../../recipes/stm.js";
import { unknownOutcome } from "../../requests/outcome.js";
import { waitWithin } from "../../requests/wait-within.js";
import { jobOperation } from "../adding.js";
import type { NewJob } from "../adding.js";
import { refreshWithin } from "../clock.js";
import type { QueueContext } from "../context.js";
import { derivedId, findItem, numberIn } from "./items.js";
import type { Folder } from "./items.js";

/** A batch leaves room for its key's counter and job. An item with an id takes up to `ofNote` more operations. */
const OPERATIONS = { ofKey: 12, ofNote: 5 };

/**
 * Of the clients that add to one key at once, one wins, and a quick one would win every time. So after this many tries an
 * add asks the others to wait, and each of their tries is then only a pause.
 */
const RACE = { triesMax: 3, pauseMs: 20 };
/** An add whose time is over waits this much longer for its batch, as a commit of `stm` does. */
const GRACE_MS = 1_200;

export interface NewItem {
  readonly context: QueueContext;
  readonly folder: Folder;
  /** The job that the key gets if it has none. */
  readonly job: NewJob;
  readonly json: string;
  readonly id: string | undefined;
  readonly keepMs: number | undefined;
  readonly once: true | undefined;
  /** The item's number in the latest try of its commit, or 0 if its id was taken. */
  number: number;
}

/** The result of adding an item to an ordered queue. */
export interface Added {
  /** The item's id. */
  readonly id: string;
  /** False if the id was taken, so that nothing was added. */
  readonly added: boolean;
}

export function addAtCommit(tx: Attempt, item: NewItem): void {
  tx.atCommit(writeItems, item, item.folder.prefix);
}

/** @param lastTail is the tail as this client has just left it. The first try then reads nothing, and assumes no other change. */
async function writeItems(
  tx: Attempt,
  items: readonly NewItem[],
  { options, tries }: Parameters<LateWriter<NewItem>>[2],
  lastTail: KeyValue | null = null,
): Promise<boolean> {
  const ofKeys = [...new Map(items.map((item) => [item.folder.tail, item])).values()];
  const isUrgent = tries >= RACE.triesMax;
  // Without this request the add is only slower, so a refusal, as by a quota, is no reason to fail.
  const ask = ({ context, folder }: NewItem) =>
    context.client.put(folder.next, "", { ...options, ttlSeconds: 1 }).catch(() => {});
  if (isUrgent) await Promise.all(ofKeys.map(ask));
  const keysOfIds = items.flatMap(({ context: { layout }, id, once }) =>
    id === undefined ? [] : [layout.item + id, ...(once ? [layout.result + id] : [])],
  );
  const keys = [...ofKeys.flatMap(({ folder }) => [folder.tail, folder.next]), ...keysOfIds];
  const isAssumed = lastTail !== null && tries === 0;
  if (isAssumed) for (const key of keys) tx.assume(key, key === lastTail.key ? lastTail : null);
  else await tx.readFirst(keys);
  const lastNumbers = new Map<string, number>();
  for (const { folder } of ofKeys) {
    if (!isAssumed) tx.relyOn(folder.next, []);
    if (isUrgent) tx.delete(folder.next);
    else if (await tx.get(folder.next)) return delay(RACE.pauseMs).then(() => false);
    lastNumbers.set(folder.tail, numberIn(await tx.get(folder.tail)));
  }
  const areTaken = await Promise.all(items.map((item) => isTaken(tx, item)));
  const pointers = new Set<string>();
  const grown = new Map<string, NewItem>();
  for (const [at, item] of items.entries()) {
    const { context, folder, id, keepMs, once } = item;
    const pointer = id === undefined ? null : context.layout.item + id;
    item.number = 0;
    if (areTaken[at] === true || (pointer !== null && pointers.has(pointer))) continue;
    const number = (item.number = (lastNumbers.get(folder.tail) ?? 0) + 1);
    lastNumbers.set(folder.tail, number);
    if (!grown.has(folder.tail)) grown.set(folder.tail, item);
    tx.put(folder.item(number), item.json);
    if (pointer === null) continue;
    pointers.add(pointer);
    tx.put(folder.noted, "");
    const onceUntilMs = once && context.clock.shownMs + (keepMs ?? 0);
    const note = JSON.stringify({ id, key: folder.key, number, keepMs, onceUntilMs });
    for (const key of [folder.note(number), pointer]) tx.put(key, note);
  }
  for (const [tail, { context, job }] of grown) {
    tx.put(tail, String(lastNumbers.get(tail)));
    // This does nothing if the key has its job.
    tx.enqueue(jobOperation(context, job));
    context.clock.refreshSoon();
  }
  return true;
}

async function isTaken(tx: Attempt, { context: { clock, layout }, id, once }: NewItem): Promise<boolean> {
  if (id === undefined || tx.freedKey === layout.item + id) return false;
  const read = (key: string) => tx.get(key);
  const [earlier, result] = await Promise.all([findItem(layout, id, read), once && read(layout.result + id)]);
  if (earlier?.kv || result) return true;
  // A note without its item shows that a worker of 0.13.0 has run the item, and has kept no result.
  return once === true && (earlier?.note.onceUntilMs ?? 0) > clock.shownMs;
}

interface Waiter {
  readonly item: NewItem;
  readonly deadlineMs: number;
  /** Whether a commit with the item has been sent. */
  isSent: boolean;
  readonly resolve: (added: Added) => void;
  readonly reject: (error: unknown) => void;
}

/** One client's adds to one key, in the order of their calls. Those that wait for a commit share the next one. */
class Line {
  /** This includes the adds of the batch. */
  readonly waiters = new Set<Waiter>();
  batch: readonly Waiter[] = [];
  /** A refusal for size does not say which item is the cause, so batches shrink until that item is alone. */
  #itemsMax = Infinity;
  #lastTail: KeyValue | null = null;

  /** Commits batches until no add waits. */
  async drain(context: QueueContext, onEmpty: () => void): Promise<void> {
    for (;;) {
      await new Promise<void>((resolve) => setImmediate(resolve));
      if (this.waiters.size === 0) return onEmpty();
      this.batch = this.#nextBatch(context);
      await this.#commit(context).catch((error: unknown) => this.#failed(error));
      this.batch = [];
    }
  }

  #nextBatch({ limits }: QueueContext): Waiter[] {
    const batch: Waiter[] = [];
    let [operations, bytes] = [limits().operationsInTxn - OPERATIONS.ofKey, limits().frameBytes / 4];
    for (const waiter of this.waiters) {
      operations -= waiter.item.id === undefined ? 1 : 1 + OPERATIONS.ofNote;
      bytes -= waiter.item.json.length;
      if (batch.length > 0 && (operations < 0 || bytes < 0 || batch.length === this.#itemsMax)) break;
      batch.push(waiter);
    }
    return batch;
  }

  async #commit(context: QueueContext): Promise<void> {
    const timeoutMs = Math.max(
      1,
      Math.ceil(Math.max(...this.batch.map((one) => one.deadlineMs)) - performance.now()),
    );
    // A job that is made without the cluster's time would go to the front of the line.
    if (context.clock.earliestMs === 0) await refreshWithin(context.clock, { timeoutMs });
    const { prefix, tail } = (this.batch[0] as Waiter).item.folder;
    const lastTail = this.#lastTail;
    let newTail = (this.#lastTail = null) as KeyValue | null;
    const write: LateWriter<null> = async (late, _, call) => {
      const wanted = this.batch.filter((waiter) => this.waiters.has(waiter));
      const items = wanted.map(({ item }) => item);
      if (!(await writeItems(late, items, call, lastTail))) return false;
      newTail = items.some(({ number }) => number > 0) ? await late.get(tail) : null;
      // An add that has given up meanwhile has been told that nothing was written.
      if (!wanted.every((waiter) => this.waiters.has(waiter))) return false;
      for (const waiter of wanted) waiter.isSent = true;
      return true;
    };
    const body = (tx: Attempt): Attempt => (tx.atCommit(write, null, prefix), tx);
    const { revision } = await transact(context.stm, body, { timeoutMs, requestMsMin: 0, signal: null });
    this.#itemsMax = Infinity;
    this.#lastTail =
      newTail &&
      new KeyValue(tail, newTail.value, { createRevision: 0, modRevision: revision, version: 0, lease: 0 });
    for (const waiter of this.batch) {
      const { folder, id, json, number } = waiter.item;
      const stored = { key: folder.item(number), createRevision: revision, value: json };
      this.waiters.delete(waiter);
      waiter.resolve({ id: id ?? derivedId(context, stored), added: number > 0 });
    }
  }

  #failed(error: unknown): void {
    const isForSize = error instanceof RaftKvError && ["TOO_LARGE", "QUOTA_EXCEEDED"].includes(error.code);
    if (isForSize && this.batch.length > 1) return void (this.#itemsMax = this.batch.length >>> 1);
    for (const waiter of this.batch) if (this.waiters.delete(waiter)) waiter.reject(error);
  }
}

/** The lines of each client by their folders. A client is known by `stm.closed`, which its namespaces share. */
const linesByClient = new WeakMap<AbortSignal, Map<string, Line>>();

/** Adds an item outside of a transaction. */
export async function addInLine(item: NewItem, options: RequestOptions): Promise<Added> {
  const { context, folder } = item;
  const { closed, prefix, requestTimeoutMs } = context.stm;
  const timeoutMs = toMilliseconds("timeoutMs", options.timeoutMs, requestTimeoutMs);
  const lines = linesByClient.get(closed) ?? new Map<string, Line>();
  const name = prefix + folder.prefix;
  const line = lines.get(name) ?? new Line();
  if (!lines.has(name)) void line.drain(context, () => lines.delete(name));
  linesByClient.set(closed, lines.set(name, line));

  let waiter!: Waiter;
  const outcome = new Promise<Added>((resolve, reject) => {
    line.waiters.add(
      (waiter = { item, deadlineMs: performance.now() + timeoutMs, isSent: false, resolve, reject }),
    );
  });
  const message = (ms: number): string => `the add could not be sent within ${ms} ms: nothing was written`;
  try {
    return await waitWithin(outcome, { ...options, timeoutMs }, message);
  } catch (error) {
    if (options.signal?.aborted === true || !line.batch.includes(waiter)) throw error;
    // Only the batch knows whether the item is stored, or else the cause. It has the time of its most patient add.
    const giveUp = (): never => {
      line.waiters.delete(waiter);
      throw waiter.isSent ? unknownOutcome(`no answer came within ${timeoutMs} ms`) : error;
    };
    return await Promise.race([outcome, delay(GRACE_MS, { ref: false }).then(giveUp)]);
  } finally {
    line.waiters.delete(waiter);
  }
}
