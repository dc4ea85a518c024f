import type { KeyRange, TxnPut } from "@raftkv/protocol/model";
import { compareBytes, nameOf } from "../bytes/bytes.js";
import { rangeContains } from "../bytes/key-range.js";
import { isDueMark } from "../state/lease-numbers.js";
import type { FoundKeys } from "./loading.js";
import type { KeyValue } from "@raftkv/store";
import type { MutationBatch } from "@raftkv/store";

export const NO_VALUE = new Uint8Array();
/** A range with more keys that is deleted is remembered as such, and not key by key. */
const NOTED_KEYS_MAX = 1_000;

/** The keys before a transaction: as a batch of entries has left them, or as they stand at one revision. */
export type KeysBefore = Pick<MutationBatch, "revision" | "get" | "peek">;

interface Written {
  readonly key: Uint8Array;
  /** The last put of it; null: it is deleted. */
  put: TxnPut | null;
  /** Puts since the key was deleted in the transaction, or since its start. */
  puts: number;
  /** What was there before is gone. */
  deleted: boolean;
}

/**
 * The keys as a transaction sees them: what was there before, and its own writes so far, which reach a batch only when
 * the whole of it is known to pass.
 */
export class TxnView {
  readonly #before: KeysBefore;
  readonly #written = new Map<string, Written>();
  /** Those of them that were put: as few as there are operations, where a delete of a range may write 100,000. */
  readonly #puts = new Set<Written>();
  /** Ranges with many keys that were deleted. */
  readonly #emptied: { readonly range: KeyRange; readonly keys: FoundKeys["entries"] }[] = [];
  /** In order, for `changes`; null deletes. */
  readonly #writes: (
    | { readonly key: Uint8Array; readonly put: TxnPut | null }
    | { readonly keys: FoundKeys["entries"] }
  )[] = [];

  constructor(before: KeysBefore) {
    this.#before = before;
  }

  get(key: Uint8Array): KeyValue | null {
    const written = this.#written.size === 0 ? undefined : this.#written.get(nameOf(key));
    if (written === undefined && this.#isEmptied(key)) return null;
    return written === undefined ? this.#before.get(key) : this.#afterWrites(written);
  }

  /** The same without the value. */
  peek(key: Uint8Array): KeyValue | null {
    const written = this.#written.size === 0 ? undefined : this.#written.get(nameOf(key));
    if (written === undefined && this.#isEmptied(key)) return null;
    return written === undefined ? this.#before.peek(key) : this.#afterWrites(written, false);
  }

  /** Leases to which it puts keys, and at most how many each gains: those that are attached to it already count too. */
  leasePuts(): ReadonlyMap<number, number> {
    const puts = new Map<number, number>();
    for (const { put } of this.#written.values()) {
      if (put !== null && put.lease !== 0 && !isDueMark(put.lease))
        puts.set(put.lease, (puts.get(put.lease) ?? 0) + 1);
    }
    return puts;
  }

  /** How many keys a lease gains by all of it; fewer than none when it loses some. */
  leaseGain(lease: number): number {
    let gain = 0;
    for (const { key, put } of this.#written.values()) {
      if (put?.lease === lease) gain += 1;
      if (!this.#isEmptied(key) && this.#before.peek(key)?.lease === lease) gain -= 1;
    }
    for (const { keys } of this.#emptied) gain -= keys.countOf(lease);
    return gain;
  }

  put(put: TxnPut): void {
    const written = this.#writtenAt(put.key);
    written.put = put;
    written.puts += 1;
    this.#puts.add(written);
    this.#writes.push({ key: put.key, put });
  }

  /** The key is there. */
  delete(key: Uint8Array): void {
    const written = this.#writtenAt(key);
    written.put = null;
    written.puts = 0;
    written.deleted = true;
    this.#writes.push({ key, put: null });
  }

  /** Deletes the keys of a range, which are those that were there before the transaction: it has written nothing there. */
  empty(range: KeyRange, keys: FoundKeys["entries"]): void {
    if (keys.length <= NOTED_KEYS_MAX) {
      for (const key of keys.keys()) this.delete(key);
      return;
    }
    this.#emptied.push({ range, keys });
    this.#writes.push({ keys });
  }

  /** Keys of a range, in order, of which `before` were there before the transaction: one of those with each step. Deleted ones are left out. */
  *keys(range: KeyRange, before: Iterable<Uint8Array>): Generator<void, Uint8Array[], void> {
    const keys: Uint8Array[] = [];
    for (const key of before) {
      if (!this.#written.has(nameOf(key)) && !this.#isEmptied(key)) keys.push(key);
      yield;
    }
    for (const { key, put } of this.#puts) if (put !== null && rangeContains(range, key)) keys.push(key);
    return keys.sort(compareBytes);
  }

  /** Hands the writes to the batch, where they share a revision. */
  commit(batch: MutationBatch): void {
    const changes = this.changes(batch);
    while (changes.next().done !== true);
  }

  /** The same, one with each step. */
  *changes(batch: MutationBatch): Generator<void, void, void> {
    for (const write of this.#writes) {
      if ("keys" in write) {
        for (const key of write.keys.keys()) {
          batch.delete(key);
          yield;
        }
      } else {
        const { key, put } = write;
        if (put === null) batch.delete(key);
        else batch.put(key, put.value, put.lease);
        yield;
      }
    }
  }

  #writtenAt(key: Uint8Array): Written {
    const name = nameOf(key);
    let written = this.#written.get(name);
    if (written === undefined) {
      written = { key, put: null, puts: 0, deleted: this.#isEmptied(key) };
      this.#written.set(name, written);
    }
    return written;
  }

  /** It was in a range that was deleted, and maybe put since. */
  #isEmptied(key: Uint8Array): boolean {
    return this.#emptied.length > 0 && this.#emptied.some(({ range }) => rangeContains(range, key));
  }

  #afterWrites({ key, put, puts, deleted }: Written, withValue = true): KeyValue | null {
    if (put === null) return null;
    const before = deleted ? null : this.#before.peek(key);
    const modRevision = this.#before.revision + 1;
    return {
      key: Uint8Array.from(key),
      value: withValue ? Uint8Array.from(put.value) : NO_VALUE,
      createRevision: before?.createRevision ?? modRevision,
      modRevision,
      version: (before?.version ?? 0) + puts,
      lease: put.lease,
    };
  }
}
