import type { KeyRange, TxnPut } from "@raftkv/protocol/model";
import { compareBytes, rangeContains, simulator, tunable } from "@raftkv/base";
import { nameOf } from "../bytes/bytes.js";
import type { PlannedWrite } from "../quotas/prefix-quotas.js";
import { isDueMark } from "../state/lease-numbers.js";
import type { KeyValue, MutationBatch, RangeList } from "@raftkv/store";

/** A range result that avoids allocating an object per key, since there may be 100,000 keys. */
export type FoundKeys = Omit<RangeList, "revision">;

export const NO_VALUE = new Uint8Array();
/** A deleted range with more keys than this is recorded as a range instead of key by key. */
const NOTED_KEYS_MAX = tunable(1_000, [0, 3]);

/** The keys before a transaction, read from a write batch or from a held revision. */
export type KeysBefore = Pick<MutationBatch, "revision" | "get" | "peek">;

/** The net effect of the transaction's writes on one key. */
interface KeyWrites {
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
  readonly #writesByKey = new Map<string, KeyWrites>();
  /** The part of `#writesByKey` that had a put. Range reads scan only this, as the rest can be 100,000 deletes. */
  readonly #keysWithPuts = new Set<KeyWrites>();
  /** Deleted ranges with more than NOTED_KEYS_MAX keys. */
  readonly #emptiedRanges: { readonly range: KeyRange; readonly keys: FoundKeys["entries"] }[] = [];
  /** All writes in order. A null `put` is a delete. */
  readonly #writeLog: (
    | { readonly key: Uint8Array; readonly put: TxnPut | null }
    | { readonly keys: FoundKeys["entries"] }
  )[] = [];

  constructor(before: KeysBefore) {
    this.#before = before;
  }

  get(key: Uint8Array): KeyValue | null {
    const keyWrites = this.#writesByKey.size === 0 ? undefined : this.#writesByKey.get(nameOf(key));
    if (keyWrites === undefined && this.#isEmptied(key)) return null;
    return keyWrites === undefined ? this.#before.get(key) : this.#afterWrites(keyWrites);
  }

  /** Like `get`, for a caller that does not need the value. */
  peek(key: Uint8Array): KeyValue | null {
    const keyWrites = this.#writesByKey.size === 0 ? undefined : this.#writesByKey.get(nameOf(key));
    if (keyWrites === undefined && this.#isEmptied(key)) return null;
    return keyWrites === undefined ? this.#before.peek(key) : this.#afterWrites(keyWrites, false);
  }

  /**
   * Counts the puts per lease. This is an upper bound on the keys gained, since a key may already have the lease. A
   * "due mark" is a key's own expiry time, which is stored in the `lease` field but is no lease.
   */
  leasePuts(): ReadonlyMap<number, number> {
    const puts = new Map<number, number>();
    for (const { put } of this.#writesByKey.values()) {
      if (put !== null && put.lease !== 0 && !isDueMark(put.lease))
        puts.set(put.lease, (puts.get(put.lease) ?? 0) + 1);
    }
    return puts;
  }

  /** Returns the net change in the number of keys attached to a lease. */
  leaseGain(lease: number): number {
    let gain = 0;
    for (const { key, put } of this.#writesByKey.values()) {
      if (put?.lease === lease) gain += 1;
      if (!this.#isEmptied(key) && this.#before.peek(key)?.lease === lease) gain -= 1;
    }
    for (const { keys } of this.#emptiedRanges) gain -= keys.countOf(lease);
    return gain;
  }

  /** Lists the net effect on each key, or nothing if the transaction only deletes. */
  *netWrites(): Generator<PlannedWrite, void, void> {
    if (this.#keysWithPuts.size === 0) return;
    for (const { key, put } of this.#writesByKey.values()) yield [key, put?.value ?? null];
    for (const { keys } of this.#emptiedRanges)
      for (const key of keys.keys()) if (!this.#writesByKey.has(nameOf(key))) yield [key, null];
  }

  put(put: TxnPut): void {
    const keyWrites = this.#writesOf(put.key);
    keyWrites.put = put;
    keyWrites.puts += 1;
    this.#keysWithPuts.add(keyWrites);
    this.#writeLog.push({ key: put.key, put });
  }

  /** Deletes a key, which must exist. */
  delete(key: Uint8Array): void {
    const keyWrites = this.#writesOf(key);
    keyWrites.put = null;
    keyWrites.puts = 0;
    keyWrites.deleted = true;
    this.#writeLog.push({ key, put: null });
  }

  /** Deletes all `keys` of a range. The transaction must not have written to the range before. */
  empty(range: KeyRange, keys: FoundKeys["entries"]): void {
    if (keys.length <= NOTED_KEYS_MAX) {
      for (const key of keys.keys()) this.delete(key);
      return;
    }
    simulator?.mark("a transaction empties a long range");
    this.#emptiedRanges.push({ range, keys });
    this.#writeLog.push({ keys });
  }

  /** Returns a range's current keys in order, given its keys `before` the transaction. Yields once per key. */
  *keys(range: KeyRange, before: Iterable<Uint8Array>): Generator<void, Uint8Array[], void> {
    const keys: Uint8Array[] = [];
    for (const key of before) {
      if (!this.#writesByKey.has(nameOf(key)) && !this.#isEmptied(key)) keys.push(key);
      yield;
    }
    for (const { key, put } of this.#keysWithPuts)
      if (put !== null && rangeContains(range, key)) keys.push(key);
    return keys.sort(compareBytes);
  }

  /** Adds the writes to the batch, all at one revision. */
  commit(batch: MutationBatch): void {
    const changes = this.changes(batch);
    while (changes.next().done !== true);
  }

  /** Like `commit`, but yields after each write. */
  *changes(batch: MutationBatch): Generator<void, void, void> {
    for (const write of this.#writeLog) {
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

  #writesOf(key: Uint8Array): KeyWrites {
    const name = nameOf(key);
    let keyWrites = this.#writesByKey.get(name);
    if (keyWrites === undefined) {
      keyWrites = { key, put: null, puts: 0, deleted: this.#isEmptied(key) };
      this.#writesByKey.set(name, keyWrites);
    }
    return keyWrites;
  }

  /** Whether the key is in one of `#emptiedRanges`, even if the key has been put again since. */
  #isEmptied(key: Uint8Array): boolean {
    return (
      this.#emptiedRanges.length > 0 && this.#emptiedRanges.some(({ range }) => rangeContains(range, key))
    );
  }

  #afterWrites({ key, put, puts, deleted }: KeyWrites, withValue = true): KeyValue | null {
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
