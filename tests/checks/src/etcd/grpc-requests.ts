import { Election, KV, Lease, Lock, Maintenance } from "@raftkv/etcd";
import type { Compare, DeleteRangeRequest, Id, Init, Method, PutRequest } from "@raftkv/etcd";
import type { RangeRequest, RequestOp, TxnRequest, WatchCreateRequest } from "@raftkv/etcd";
import type { Random } from "@raftkv/kit";
import { BEHIND_ALL, KEYS, VALUES, endOfPrefix } from "./requests.js";

export type GrpcRequest =
  | { readonly method: Method<unknown, unknown, "unary">; readonly body: object }
  | { readonly method: "keepAlive"; readonly body: { readonly ID: Id } }
  | { readonly method: "watch"; readonly body: Init<WatchCreateRequest> };

/** Lease ids that the store uses directly, ids that it maps to handles, and the boundaries between the two. */
const LEASES: readonly Id[] = [
  7,
  2 ** 51 - 1,
  2 ** 51,
  2 ** 52 + 1,
  7_587_862_072_907_836_933n,
  2n ** 63n - 1n,
  -1,
  -(2n ** 63n),
];
const ODD_NUMBERS = [-1, -5, 2 ** 53, 2 ** 62];
const HISTORY = 25;

const bytes = (text: string): Buffer => Buffer.from(text, "latin1");

/**
 * Generates requests that use all of etcd's options, including a few invalid ones. There are only 12 keys, because Go's
 * sort is stable only up to that size.
 */
export class GrpcRequests {
  readonly #random: Random;
  /** Before 3.6, etcd crashes on an unknown sort order and omits the header from some alarm responses. */
  readonly #isOld: boolean;
  revision = 1;
  /** Only one kind of operation may fail in a transaction, as etcd versions differ in which error they report. */
  #txnMayFail: "reads" | "puts" = "puts";

  constructor(random: Random, isOld: boolean) {
    this.#random = random;
    this.#isOld = isOld;
  }

  next(): GrpcRequest {
    const random = this.#random;
    const kind = random.below(100);
    const ID = this.#lease();
    this.#txnMayFail = random.chance(0.3) ? "reads" : "puts";
    if (kind < 22) return { method: KV.Range, body: this.#range(false) };
    if (kind < 42) return { method: KV.Put, body: this.#putAlone() };
    if (kind < 47) return { method: KV.DeleteRange, body: this.#delete(false) };
    if (kind < 77) return { method: KV.Txn, body: this.#txn(1) };
    if (kind < 79) return { method: KV.Compact, body: { revision: this.#pastRevision(), physical: true } };
    if (kind < 84) return { method: Lease.LeaseGrant, body: { ID, TTL: random.pick([5_000, 9e9, 9e9 + 1]) } };
    if (kind < 86) return { method: Lease.LeaseRevoke, body: { ID } };
    if (kind < 88) return { method: Lease.LeaseTimeToLive, body: { ID, keys: random.chance(0.8) } };
    if (kind < 89) return { method: Lease.LeaseLeases, body: {} };
    if (kind < 91) return { method: "keepAlive", body: { ID } };
    if (kind < 92) return { method: Lock.Unlock, body: { key: this.#key() } };
    if (kind < 93) return { method: Election.Leader, body: { name: this.#key() } };
    if (kind < 94 && !this.#isOld)
      return { method: Maintenance.Alarm, body: { action: 2, memberID: 5, alarm: 1 } };
    return { method: "watch", body: this.#watch() };
  }

  #watch(): Init<WatchCreateRequest> {
    const random = this.#random;
    const from = Math.min(this.#pastRevision(), this.revision);
    return {
      ...this.#keys(),
      start_revision: from,
      prev_kv: random.chance(0.5),
      filters: random.pick([[], [], [0], [1], [0, 1], [7]]),
      watch_id: random.pick([0, 0, 5, 2n ** 62n]),
      fragment: random.chance(0.2),
    };
  }

  #range(isInTxn: boolean): Init<RangeRequest> {
    const random = this.#random;
    const sometimes = (chance: number, value: number): number => (random.chance(chance) ? value : 0);
    const bound = (): number => sometimes(0.08, this.#number(this.#pastRevision()));
    const wrongSort = !this.#isOld && random.chance(0.01) ? 1 : 0;
    return {
      ...this.#keys(),
      revision: sometimes(
        isInTxn && this.#txnMayFail === "puts" ? 0 : 0.3,
        isInTxn ? this.#pastRevision() : this.#number(this.#pastRevision()),
      ),
      limit: sometimes(0.5, this.#number(random.below(5))),
      sort_order: sometimes(0.6, random.below(3)) + 3 * wrongSort,
      sort_target: sometimes(0.6, random.below(5)),
      serializable: random.chance(0.2),
      keys_only: random.chance(0.2),
      count_only: random.chance(0.1),
      min_mod_revision: bound(),
      max_mod_revision: bound(),
      min_create_revision: bound(),
      max_create_revision: bound(),
    };
  }

  /** If both the key and the lease are missing, etcd versions report different errors, so that case is avoided. */
  #putAlone(): Init<PutRequest> {
    const put = this.#put();
    return put.ignore_value === true ? { ...put, lease: 0 } : put;
  }

  #putInTxn(): Init<PutRequest> {
    const put = this.#put();
    return this.#txnMayFail === "puts" ? put : { ...put, lease: 0, ignore_value: false, ignore_lease: false };
  }

  #put(): Init<PutRequest> {
    const random = this.#random;
    const [ignore_value, ignore_lease] = [random.chance(0.1), random.chance(0.1)];
    return {
      key: this.#key(),
      value: bytes(ignore_value && random.chance(0.9) ? "" : random.pick(VALUES)),
      lease: random.chance(ignore_lease ? 0.05 : 0.2) ? this.#lease() : 0,
      prev_kv: random.chance(0.5),
      ignore_value,
      ignore_lease,
    };
  }

  #delete(isInTxn: boolean): Init<DeleteRangeRequest> {
    const keys = this.#keys();
    // If a delete's range has no upper bound, etcd fails to notice that it overlaps a put in the same transaction.
    const isOpen = isInTxn && keys.range_end?.equals(bytes("\0")) === true;
    return {
      ...keys,
      ...(isOpen ? { range_end: bytes(BEHIND_ALL) } : {}),
      prev_kv: this.#random.chance(0.5),
    };
  }

  #txn(depth: number): Init<TxnRequest> {
    return {
      compare: this.#some(2, () => this.#compare()),
      success: this.#operations(depth),
      failure: this.#operations(depth),
    };
  }

  /** Nests at most one transaction, as etcd misses a put in one that overlaps a delete in a later sibling. */
  #operations(depth: number): Init<RequestOp>[] {
    const random = this.#random;
    const operations = this.#some(3, (): Init<RequestOp> => {
      const kind = random.below(10);
      if (kind < 5) return { request_range: this.#range(true) };
      return kind < 9 ? { request_put: this.#putInTxn() } : { request_delete_range: this.#delete(true) };
    });
    if (depth === 6 || random.chance(0.75)) return operations;
    return operations.toSpliced(random.between(0, operations.length), 0, {
      request_txn: this.#txn(depth + 1),
    });
  }

  #compare(): Init<Compare> {
    const random = this.#random;
    const [keys, result] = [this.#keys(), random.below(4)];
    const revision = this.#number(random.chance(0.5) ? 0 : this.#pastRevision());
    switch (random.below(5)) {
      case 0:
        return { ...keys, result, target: 0, version: this.#number(random.below(4)) };
      case 1:
        return { ...keys, result, target: 1, create_revision: revision };
      case 2:
        return { ...keys, result, target: 2, mod_revision: revision };
      case 3:
        return { ...keys, result, target: 3, value: bytes(random.pick(VALUES)) };
      default:
        // Only equality is tested, because lease ids that map to handles are unordered (docs/reference/etcd.md).
        return {
          ...keys,
          result: random.pick([0, 3]),
          target: 4,
          lease: random.chance(0.5) ? 0 : this.#lease(),
        };
    }
  }

  #some<T>(max: number, draw: () => T): T[] {
    return Array.from({ length: this.#random.between(0, max) }, draw);
  }

  #key(): Buffer {
    return bytes(this.#random.chance(0.005) ? "" : this.#random.pick(KEYS));
  }

  /** Returns a single key, a prefix, an open-ended range, or a range that may end before it starts. */
  #keys(): { readonly key: Buffer; readonly range_end?: Buffer } {
    const random = this.#random;
    const kind = random.below(8);
    if (kind < 2) return { key: this.#key() };
    if (kind < 4) return { key: bytes("\0"), range_end: bytes("\0") };
    if (kind < 5) return { key: this.#key(), range_end: bytes("\0") };
    const key = random.pick(KEYS);
    return { key: bytes(key), range_end: bytes(kind < 6 ? endOfPrefix(key) : random.pick(KEYS)) };
  }

  #number(usual: number): number {
    return this.#random.chance(0.05) ? this.#random.pick(ODD_NUMBERS) : usual;
  }

  /** Returns a recent revision, or occasionally a future one. */
  #pastRevision(): number {
    return Math.max(1, this.revision + 1 - this.#random.below(HISTORY));
  }

  #lease(): Id {
    return this.#random.pick(LEASES);
  }
}
