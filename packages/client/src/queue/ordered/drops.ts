// Drops items of an ordered queue without running them: the dead one of a key, or all (C35). Only a dead key loses items
// in steps, because no worker then moves its head. A removal that is interrupted thus leaves the rest in order.
import { RaftKvError } from "@raftkv/protocol";
import type { Compare } from "@raftkv/protocol";
import type { KeyValue } from "../../model/key-value.js";
import { compare, del, get, put } from "../../model/operations.js";
import type { Operation } from "../../model/operations.js";
import { toOperation, txn, withAll } from "../../model/txn.js";
import type { RequestOptions } from "../../options/options.js";
import type { AddingContext } from "../adding.js";
import { commitEach, jobDeletions } from "../changes.js";
import { refreshWithin } from "../clock.js";
import { found, parsed, prefixed } from "../context.js";
import type { QueueContext, QueueReader } from "../context.js";
import { decodeJob, encodeJob } from "../layout.js";
import { STOPPED, dataOf } from "../observation/job-info.js";
import { backlogs } from "./backlogs.js";
import {
  Folder,
  afterItems,
  idOf,
  itemKeys,
  itemOf,
  keyJob,
  noteIn,
  numberIn,
  readCounters,
  readItem,
} from "./items.js";

/** A step takes this many operations for the key, and up to `ofItem` for each item. */
const OPERATIONS = { ofKey: 24, ofItem: 4 };

export interface DropStep {
  readonly step: Operation;
  /** The number of items that the step drops. */
  readonly count: number;
  /** What a skip is about to drop. */
  readonly skipped: { readonly id: string | null; readonly data: unknown };
  readonly isLast: boolean;
}

/**
 * Returns the next transaction that drops the key's dead item (`isSkip`) or all its items, or null if there is nothing
 * to drop. It has no effect if the key has changed since it was read. The `isFirst` step takes a small key whole.
 */
export async function dropStep(
  source: QueueReader & AddingContext,
  key: string,
  { isFirst, isSkip }: { readonly isSkip: boolean; readonly isFirst: boolean },
  options: RequestOptions,
): Promise<DropStep | null> {
  const { client, layout } = source;
  const folder = new Folder(layout, key);
  const pointer = await client.get(layout.job + key, options);
  const name = pointer?.text() ?? "";
  const [entry, { first, head, items, tail }] = await Promise.all([
    client.get(name === "" ? layout.dead + key : layout.due + name, options),
    readCounters(source, folder, options),
  ]);
  if ((pointer === null && tail === null) || (isSkip && name !== "")) return null;
  const job = entry === null ? keyJob(key, source.retries) : decodeJob(entry.value);
  const isSame = (place: string, kv: KeyValue | null) =>
    compare(place).modRevision.equals(kv?.modRevision ?? 0);
  const stepOf = (compares: Compare[], writes: Operation[]) =>
    toOperation(withAll(txn(), [isSame(layout.job + key, pointer), ...compares], writes));
  // What has died may be a plain job that has taken the key's id. A skip then drops that, and no item.
  const data = await dataOf(source, key, job, options);
  const itemsMax = Math.floor((source.limits().operationsInTxn - OPERATIONS.ofKey) / OPERATIONS.ofItem);
  const count = Math.min(items, isSkip ? Number(data === key) : Math.max(1, itemsMax));
  const item = isSkip && count > 0 ? await readItem(source, folder, first, options) : null;
  const skipped =
    item === null ? { id: key, data } : { id: idOf(source, item), data: parsed(item.kv?.value) };
  const isWhole = isFirst && !isSkip && count === items;
  const stop = put(layout.dead + key, encodeJob({ ...job, id: key, failed: 0, error: STOPPED }));
  if (!isWhole && (pointer === null || name !== "")) {
    const isSameFolder = compare(folder.tail).createRevision.equals(tail?.createRevision ?? 0);
    const burial = [del(layout.due + name), del(layout.delay + name), put(layout.job + key, ""), stop];
    return { step: stepOf([isSameFolder], burial), count: 0, isLast: false, skipped };
  }
  const notes = await Promise.all(
    Array.from({ length: count }, (_, at) => readNote(source, folder, first + at, options)),
  );
  // An earlier result under an item's id would show the item as done (C21).
  const keys = notes.flatMap((one) =>
    itemKeys(layout, folder, one).concat(one.note ? layout.result + one.note.id : []),
  );
  const [number, isLast] = [first + count - 1, isSkip || count === items];
  const compares = [isSame(folder.head, head)];
  const writes: Operation[] = keys.map((one) => del(one));
  if (isWhole) {
    compares.push(isSame(folder.tail, tail));
    writes.push(del(folder.head), del(folder.noted), del(folder.tail), ...jobDeletions(layout, key, name));
  } else if (isLast)
    writes.push(
      del(layout.dead + key),
      ...afterItems(source, folder, job, { number, hasMore: count < items, tail }),
    );
  else writes.push(put(folder.head, String(number)), stop);
  return { step: stepOf(compares, writes), count, isLast, skipped };
}

/** Reads an item's note without the item, which may be large. The key under `item` has the same revision as the item. */
async function readNote(
  { client, layout }: QueueReader,
  folder: Folder,
  number: number,
  options: RequestOptions,
) {
  const note = await client.get(folder.note(number), options);
  return itemOf(number, note && (await client.get(layout.item + noteIn(note)?.id, options)), note);
}

/** Drops the key's dead item, if it has the given id or none is given. */
export async function skipItem(
  context: QueueContext,
  key: string,
  id: string | undefined,
  options: RequestOptions,
) {
  for (;;) {
    const plan = await dropStep(context, key, { isSkip: true, isFirst: false }, options);
    if (plan === null) return null;
    const { isLast, skipped, step } = plan;
    if (id !== undefined && id !== skipped.id) return null;
    await refreshWithin(context.clock, options);
    // After a conflict, another caller has skipped or retried the item, and the next one must stay.
    if ((await commitEach(context, [step], options)) === 0) return null;
    if (isLast) return skipped;
  }
}

/** Drops the key's job and all its items. Returns false if it has neither. */
export async function removeKey(
  context: QueueContext,
  key: string,
  onProgress: ((removed: number) => void) | null,
  options: RequestOptions,
): Promise<boolean> {
  const atOnce = await removeAtOnce(context, key, options);
  if (atOnce !== null) {
    onProgress?.(atOnce);
    return true;
  }
  for (let removed = 0, isFirst = true; ; isFirst = false) {
    const plan = await dropStep(context, key, { isSkip: false, isFirst }, options);
    if (plan === null) return removed > 0;
    if ((await commitEach(context, [plan.step], options)) === 0) continue;
    removed += plan.count;
    onProgress?.(removed);
    if (plan.isLast) return true;
  }
}

/** Drops all keys, and returns the number of their items. */
export async function removeKeys(context: QueueContext, options: RequestOptions): Promise<number> {
  let items = 0;
  for await (const page of backlogs(context, options))
    for (const { key } of page) {
      const before = items;
      await removeKey(context, key, (removed) => (items = before + removed), options);
    }
  return items;
}

/**
 * Tries to remove a key with deletions alone, which is quick, and works on a full disk. Returns the number of its items,
 * or null if they are too many, if any may have an id, or if the key has changed.
 */
async function removeAtOnce({ client, layout }: QueueContext, key: string, options: RequestOptions) {
  const folder = new Folder(layout, key);
  const pointer = await client.get(layout.job + key, options);
  if (pointer === null) return null;
  try {
    const { results, succeeded } = await client
      .txn()
      .if(compare(pointer.key).modRevision.equals(pointer.modRevision))
      .if(compare(prefixed(layout.item)).version.equals(0))
      .then(get(folder.head), get(folder.tail), del(prefixed(folder.prefix)))
      .then(...jobDeletions(layout, key, pointer.text()))
      .commit(options);
    return succeeded ? numberIn(found(results[1])) - numberIn(found(results[0])) : null;
  } catch (error) {
    if (error instanceof RaftKvError && error.code === "TOO_LARGE") return null;
    throw error;
  }
}
