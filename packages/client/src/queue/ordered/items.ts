// How an ordered queue stores its items (C35). Each key has a folder, and one ordinary job whose id and data are the
// key. This is a stored format, which docs/reference/queues.md describes.
import { createHash } from "node:crypto";
import type { KeyValue } from "../../model/key-value.js";
import { compare, del, put } from "../../model/operations.js";
import type { Operation } from "../../model/operations.js";
import { toOperation, txn, withAll } from "../../model/txn.js";
import type { GetOptions } from "../../options/options.js";
import { JOB_DEFAULTS, NOT_ATTEMPTED, jobWrites } from "../adding.js";
import type { AddingContext, NewJob } from "../adding.js";
import { parsed } from "../context.js";
import type { QueueReader } from "../context.js";
import type { Extras } from "../extras.js";
import type { Layout } from "../keys.js";

/** The places of one key. Its items are numbered from 1, and the folder is emptied with the last one. */
export class Folder {
  readonly key: string;
  readonly prefix: string;
  /** A counter with the number of the last item that is done. */
  readonly head: string;
  /** A counter with the number of the last item that was added. */
  readonly tail: string;
  /** This key exists while an add that keeps losing the race for the tail asks the others to wait. */
  readonly next: string;
  /** This key exists once an item has a note. Without it, a worker saves the reads of the notes. */
  readonly noted: string;

  constructor({ folders }: Layout, key: string) {
    this.key = key;
    // The encoding keeps the key `a/1` out of the folder of `a`.
    this.prefix = `${folders}${encodeURIComponent(key)}/`;
    this.head = `${this.prefix}head`;
    this.tail = `${this.prefix}tail`;
    this.next = `${this.prefix}next`;
    this.noted = `${this.prefix}noted`;
  }

  item(number: number): string {
    return this.prefix + number;
  }

  /** The note sorts right after its item, so that an import can write both together. */
  note(number: number): string {
    return `${this.item(number)}+`;
  }
}

/** What is known of an item with an id, besides its data. It is stored next to the item, and under `item/<id>`. */
export interface Note {
  readonly id: string;
  readonly key: string;
  readonly number: number;
  readonly keepMs?: number | undefined;
  /** Set for an add with `once`: its time plus its `keepMs`. */
  readonly onceUntilMs?: number | undefined;
}

/** An item's value and its note. `kv` is null if the key has no item of this number. */
export interface Item {
  readonly number: number;
  readonly kv: KeyValue<string> | null;
  readonly note: Note | null;
}

export function noteIn(kv: Pick<KeyValue, "value"> | null | undefined): Note | null {
  const note = parsed(kv?.value) as Note | null | undefined;
  return typeof note?.id === "string" && typeof note.key === "string" ? note : null;
}

/** A note counts only if it was written with the item. Numbers are used again, and 0.13.0 leaves notes behind. */
export function itemOf(number: number, kv: KeyValue<string> | null, note: KeyValue | null): Item {
  return { number, kv, note: note?.modRevision === kv?.modRevision ? noteIn(note) : null };
}

export function numberIn(counter: KeyValue | null | undefined): number {
  return Number(counter?.text() ?? 0);
}

/**
 * Returns the id of an item without a note. A key's numbers start again after its last item, and the items of one
 * transaction share a revision, so the id needs both. The data keeps ids apart in another cluster, whose revisions are
 * the same.
 */
export function derivedId(
  { layout, stm }: QueueReader,
  { createRevision, key, value }: { key: string; createRevision: number; value: Uint8Array | string },
): string {
  const place = stm.prefix + key.slice(layout.namespace.length);
  return createHash("sha256")
    .update(`${place}\n${createRevision}\n`)
    .update(value)
    .digest("hex")
    .slice(0, 32);
}

export function idOf(reader: QueueReader, { kv, note }: Item): string | null {
  return note?.id ?? (kv && derivedId(reader, kv));
}

export async function readItem({ client }: QueueReader, folder: Folder, number: number, options: GetOptions) {
  const read = (key: string) => client.get(key, options);
  return itemOf(number, ...(await Promise.all([read(folder.item(number)), read(folder.note(number))])));
}

/** Reads a key's counters. `first` is the number of its first item, and `items` says how many it has. */
export async function readCounters({ client }: QueueReader, folder: Folder, options: GetOptions) {
  const [head, tail] = await Promise.all([
    client.get(folder.head, options),
    client.get(folder.tail, options),
  ]);
  return { head, tail, first: numberIn(head) + 1, items: Math.max(0, numberIn(tail) - numberIn(head)) };
}

/** Reads the unfinished item that has this id, with `read`, which must stay at one revision. */
export async function findItem(
  layout: Layout,
  id: string,
  read: (key: string) => Promise<KeyValue<string> | null>,
) {
  const pointer = await read(layout.item + id);
  const note = noteIn(pointer);
  if (note === null) return null;
  const folder = new Folder(layout, note.key);
  const { kv, note: isThere } = itemOf(note.number, await read(folder.item(note.number)), pointer);
  return { folder, note, kv: isThere && kv };
}

export function itemKeys(layout: Layout, folder: Folder, { note, number }: Item): string[] {
  return note === null
    ? [folder.item(number)]
    : [folder.item(number), folder.note(number), layout.item + note.id];
}

/** Returns a new job for a key. `item` is the number of the key's first item. */
export function keyJob(
  key: string,
  { attempts, backoffMs } = JOB_DEFAULTS,
  extras: Extras = { item: 1 },
): NewJob {
  const data = Buffer.from(JSON.stringify(key));
  return { ...NOT_ATTEMPTED, id: key, data, attempts, backoffMs, delayMs: 0, extras };
}

/** Returns the transaction that gives a key a job, if it has items and none. */
export function restartOf(context: AddingContext, key: string): Operation {
  const { layout } = context;
  const isStopped = [
    compare(new Folder(layout, key).tail).version.greaterThan(0),
    compare(layout.job + key).version.equals(0),
  ];
  return toOperation(withAll(txn(), isStopped, jobWrites(context, keyJob(key, context.retries)).writes));
}

/**
 * Returns the writes that follow the end of the items up to `number`. The key ends if it has no more items and its
 * `tail` is unchanged. Otherwise it gets a new job, at the back of the line. The caller deletes the old job's entry.
 */
export function afterItems(
  context: AddingContext,
  folder: Folder,
  retries: typeof JOB_DEFAULTS,
  { hasMore, number, tail }: { number: number; hasMore: boolean; tail: KeyValue | null },
): Operation[] {
  const { layout } = context;
  const { writes } = jobWrites(context, keyJob(folder.key, retries, { item: number + 1 }));
  const goOn = [put(folder.head, String(number)), ...writes];
  if (hasMore) return goOn;
  const keys = [folder.head, folder.noted, folder.tail, layout.job + folder.key, layout.payload + folder.key];
  const endOrGoOn = txn()
    .if(compare(folder.tail).modRevision.equals(tail?.modRevision ?? 0))
    .then(...keys.map((key) => del(key)))
    .else(...goOn);
  return [toOperation(endOrGoOn)];
}
