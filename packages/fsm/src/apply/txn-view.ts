import type { KeyRange, TxnPut } from "@raftkv/protocol/model";
import { compareBytes, nameOf } from "../bytes/bytes.js";
import { rangeContains } from "../bytes/key-range.js";
import { isDueMark } from "../state/lease-numbers.js";
import type { FoundKeys } from "./loading.js";
import type { KeyValue } from "@raftkv/store";
import type { MutationBatch } from "@raftkv/store";

export const NO_VALUE = new Uint8Array();
/** A deleted range with more keys than this is recorded as a range instead of key by key. */
const NOTED_KEYS_MAX = 1_000;

/** The keys before a transaction, read from a write batch or from a held revision. */
export type KeysBefore = Pick<MutationBatch, "revision" | "get" | "peek">;

interface Written {
  readonly key: Uint8Array;
  /** The last put to the key, or null if the key is now deleted. */
  put: TxnPut | null;
  /** The number of puts since the transaction began or last deleted the key. */
  puts: number;
  /** Whether the transaction deleted the version that existed before it. */
  deleted: boolean;
}

/**
 * The keys as a transaction sees them: the earlier state overlaid with the transaction's own writes. The writes reach a
 * batch only once the whole transaction is known to succeed.
 */
export class TxnView {
  readonly #before: KeysBefore;
  readonly #written = new Map<string, Written>();
  /** The entries of #written that had a put. Range reads scan only these, as #written can hold 100,000 deletes. */
  readonly #puts = new Set<Written>();
  /** Deleted ranges with more than NOTED_KEYS_MAX keys. */
  readonly #emptied: { readonly range: KeyRange; readonly keys: FoundKeys["entries"] }[] = [];
  /** All writes in order. A null `put` is a delete. */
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

  peek(key: Uint8Array): KeyValue | null {
    const written = this.#written.size === 0 ? undefined : this.#written.get(nameOf(key));
    if (written === undefined && this.#isEmptied(key)) return null;
    return written === undefined ? this.#before.peek(key) : this.#afterWrites(written, false);
  }

  /** Counts the puts per lease. This is an upper bound on the keys gained, since a key may already have the lease. */
  leasePuts(): ReadonlyMap<number, number> {
    const puts = new Map<number, number>();
    for (const { put } of this.#written.values()) {
      if (put !== null && put.lease !== 0 && !isDueMark(put.lease))
        puts.set(put.lease, (puts.get(put.lease) ?? 0) + 1);
    }
    return puts;
  }

  /** Returns the net change in the number of keys attached to a lease. */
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

  /** The key must exist. */
  delete(key: Uint8Array): void {
    const written = this.#writtenAt(key);
    written.put = null;
    written.puts = 0;
    written.deleted = true;
    this.#writes.push({ key, put: null });
  }

  /** Deletes all `keys` of a range. The transaction must not have written to the range before. */
  empty(range: KeyRange, keys: FoundKeys["entries"]): void {
    if (keys.length <= NOTED_KEYS_MAX) {
      for (const key of keys.keys()) this.delete(key);
      return;
    }
    this.#emptied.push({ range, keys });
    this.#writes.push({ keys });
  }

  /** Returns a range's current keys in order, given its keys `before` the transaction. Yields once per key. */
  *keys(range: KeyRange, before: Iterable<Uint8Array>): Generator<void, Uint8Array[], void> {
    const keys: Uint8Array[] = [];
    for (const key of before) {
      if (!this.#written.has(nameOf(key)) && !this.#isEmptied(key)) keys.push(key);
      yield;
    }
    for (const { key, put } of this.#puts) if (put !== null && rangeContains(range, key)) keys.push(key);
    return keys.sort(compareBytes);
  }

  /** Adds the writes to the batch, all at one revision. */
  commit(batch: MutationBatch): void {
    const changes = this.changes(batch);
    while (changes.next().done !== true);
  }

  /** Like `commit`, but yields after each write. */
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

  /** Whether the key is in one of the #emptied ranges, even if the key has been put again since. */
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
