import type { Random } from "@raftkv/kit";

// These are requests for etcd's JSON gateway (`POST /v3/PATH`), in which keys and values are base64-encoded.

export interface Keys {
  readonly key: string;
  /** The exclusive end. Omit it for a single key, or pass a zero byte for no upper bound. */
  readonly range_end?: string;
}

export interface RangeRequest extends Keys {
  readonly revision?: number;
  readonly limit?: number;
  readonly sort_order?: "ASCEND" | "DESCEND";
  readonly keys_only?: boolean;
  readonly count_only?: boolean;
  readonly min_mod_revision?: number;
  readonly max_mod_revision?: number;
  readonly min_create_revision?: number;
  readonly max_create_revision?: number;
}

export interface PutRequest {
  readonly key: string;
  readonly value: string;
  readonly lease: number;
  readonly prev_kv: boolean;
}

export interface DeleteRequest extends Keys {
  readonly prev_kv: boolean;
}

export type Compare = Keys & { readonly result: "EQUAL" | "NOT_EQUAL" | "LESS" | "GREATER" } & (
    | { readonly target: "VALUE"; readonly value: string }
    | { readonly target: "VERSION"; readonly version: number }
    | { readonly target: "CREATE"; readonly create_revision: number }
    | { readonly target: "MOD"; readonly mod_revision: number }
    | { readonly target: "LEASE"; readonly lease: number }
  );

export type OneOf =
  | { readonly request_range: RangeRequest }
  | { readonly request_put: PutRequest }
  | { readonly request_delete_range: DeleteRequest }
  | { readonly request_txn: TxnRequest };

export interface TxnRequest {
  readonly compare: readonly Compare[];
  readonly success: readonly OneOf[];
  readonly failure: readonly OneOf[];
}

export type Request =
  | { readonly path: "kv/range"; readonly body: RangeRequest }
  | { readonly path: "kv/put"; readonly body: PutRequest }
  | { readonly path: "kv/deleterange"; readonly body: DeleteRequest }
  | { readonly path: "kv/txn"; readonly body: TxnRequest }
  | { readonly path: "kv/compaction"; readonly body: { readonly revision: number } }
  | { readonly path: "lease/grant"; readonly body: { readonly ID: number; readonly TTL: number } }
  | { readonly path: "lease/revoke"; readonly body: { readonly ID: number } }
  | { readonly path: "lease/timetolive"; readonly body: { readonly ID: number; readonly keys: true } }
  | { readonly path: "lease/leases"; readonly body: Record<string, never> }
  | {
      readonly path: "watch";
      readonly body: { readonly create_request: Keys & { start_revision: number; prev_kv: boolean } };
      /** The latest revision. The watch is complete once it has delivered this revision's events. */
      readonly until: number;
    };

/** The keys are few so that requests collide often, and are chosen to expose mistakes at range boundaries. */
export const KEYS = [
  "\0",
  "a",
  "a\0",
  "a\0\0",
  "aa",
  "a\xff",
  "a\xff\xff",
  "b",
  "b\0",
  "\xff",
  "\xff\0",
  "\xff\xff",
];
export const VALUES = ["", "\0", "1", "12", "2", "\xff"];
const PREFIXES = ["", "a", "a\0", "a\xff", "b", "\xff", "\xff\xff"];
/** Reads and compactions go back at most this many revisions. */
const HISTORY = 25;
const TXN_DEPTH_MAX = 4;
/** Sorts after all keys. It replaces "\0" as a range end, with which etcd misses a delete that overlaps a put. */
export const BEHIND_ALL = "\xff\xff\xff";

const toBase64 = (text: string): string => Buffer.from(text, "latin1").toString("base64");

/** Returns the range end for `prefix`, as etcd's client computes it. */
export function endOfPrefix(prefix: string): string {
  const kept = prefix.replace(/\xff+$/, "");
  return kept === "" ? "\0" : kept.slice(0, -1) + String.fromCharCode(kept.charCodeAt(kept.length - 1) + 1);
}

/** Generates random requests that refer to existing revisions and leases. */
export class Requests {
  readonly #random: Random;
  /** All leases ever granted, including revoked ones. */
  readonly #leases: number[] = [];
  #revision = 1;
  /** The revision up to which the history has been compacted. */
  #floor = 0;

  constructor(random: Random) {
    this.#random = random;
  }

  /** Records that `request` succeeded. */
  done(request: Request, revision: number): void {
    this.#revision = Math.max(this.#revision, revision);
    if (request.path === "kv/compaction") this.#floor = request.body.revision;
    if (request.path === "lease/grant") this.#leases.push(request.body.ID);
  }

  next(): Request {
    const random = this.#random;
    const kind = random.below(100);
    if (kind < 25) return { path: "kv/range", body: this.#range(true) };
    if (kind < 45) return { path: "kv/put", body: this.#put() };
    if (kind < 55) return { path: "kv/deleterange", body: this.#delete(true) };
    if (kind < 88) return { path: "kv/txn", body: this.#txn(1) };
    if (kind < 90) return { path: "kv/compaction", body: { revision: 1 + this.#pastRevision() } };
    if (kind < 92) return { path: "lease/grant", body: { ID: 0, TTL: random.between(1_000, 9_000) } };
    if (kind < 94) return { path: "lease/revoke", body: { ID: this.#lease() } };
    if (kind < 96) return { path: "lease/timetolive", body: { ID: this.#lease(), keys: true } };
    if (kind < 97) return { path: "lease/leases", body: {} };
    // The watch waits for the latest revision's event, and an empty store has no such event.
    if (this.#revision === 1) return { path: "kv/put", body: this.#put() };
    const all = { key: toBase64("\0"), range_end: toBase64("\0") };
    const from = Math.min(this.#pastRevision(), this.#revision);
    // Avoid starting exactly at the floor, where etcd delivers puts but may miss a delete, and raftkv delivers nothing.
    const start = from === this.#floor ? from - 1 : from;
    const watch = { ...all, start_revision: start, prev_kv: random.chance(0.5) };
    return { path: "watch", body: { create_request: watch }, until: this.#revision };
  }

  /** @param alone false inside a transaction, where raftkv supports fewer options than etcd. */
  #range(alone: boolean): RangeRequest {
    const random = this.#random;
    const isPast = alone && random.chance(0.3);
    const revision = isPast ? { revision: this.#pastRevision() } : {};
    const keys = this.#keys(alone && !isPast);
    if (keys.range_end === undefined) return { ...keys, ...revision };
    if (random.chance(0.2)) return { ...keys, ...revision, count_only: true };
    return {
      ...keys,
      ...revision,
      ...(random.chance(0.4) ? { limit: random.below(5) } : {}),
      ...(random.chance(0.4) ? { sort_order: random.pick(["ASCEND", "DESCEND"]) } : {}),
      ...(random.chance(0.2) ? { keys_only: true } : {}),
      ...(random.chance(0.1) ? { min_mod_revision: this.#pastRevision() } : {}),
      ...(random.chance(0.1) ? { max_mod_revision: this.#pastRevision() } : {}),
      ...(random.chance(0.1) ? { min_create_revision: this.#pastRevision() } : {}),
      ...(random.chance(0.1) ? { max_create_revision: this.#pastRevision() } : {}),
    };
  }

  #put(): PutRequest {
    const random = this.#random;
    const lease = random.chance(0.2) ? this.#lease() : 0;
    return { ...this.#key(), value: this.#value(), lease, prev_kv: random.chance(0.5) };
  }

  #delete(alone: boolean): DeleteRequest {
    return { ...this.#keys(alone), prev_kv: this.#random.chance(0.5) };
  }

  #txn(depth: number): TxnRequest {
    return {
      compare: this.#some(2, () => this.#compare()),
      success: this.#operations(depth),
      failure: this.#operations(depth),
    };
  }

  /** Nests at most one transaction, as etcd misses a put in one that overlaps a delete in a later sibling. */
  #operations(depth: number): OneOf[] {
    const random = this.#random;
    const operations = this.#some(3, (): OneOf => {
      const kind = random.below(8);
      if (kind < 4) return { request_range: this.#range(false) };
      return kind < 7 ? { request_put: this.#put() } : { request_delete_range: this.#deleteInTxn() };
    });
    if (depth === TXN_DEPTH_MAX || random.chance(0.7)) return operations;
    const nested = { request_txn: this.#txn(depth + 1) };
    return operations.toSpliced(random.between(0, operations.length), 0, nested);
  }

  #deleteInTxn(): DeleteRequest {
    const request = this.#delete(false);
    return request.range_end === toBase64("\0") ? { ...request, range_end: toBase64(BEHIND_ALL) } : request;
  }

  #compare(): Compare {
    const random = this.#random;
    const keys = this.#keys(false);
    const result = random.pick(["EQUAL", "NOT_EQUAL", "LESS", "GREATER"] as const);
    const revision = random.chance(0.5) ? 0 : this.#pastRevision();
    switch (random.below(5)) {
      case 0:
        return { ...keys, result, target: "VALUE", value: this.#value() };
      case 1:
        return { ...keys, result, target: "VERSION", version: random.below(4) };
      case 2:
        return { ...keys, result, target: "CREATE", create_revision: revision };
      case 3:
        return { ...keys, result, target: "MOD", mod_revision: revision };
      default:
        return { ...keys, result, target: "LEASE", lease: random.chance(0.5) ? 0 : this.#lease() };
    }
  }

  #some<T>(max: number, draw: () => T): T[] {
    return Array.from({ length: this.#random.between(0, max) }, draw);
  }

  #key(): { readonly key: string } {
    return { key: toBase64(this.#random.pick(KEYS)) };
  }

  #value(): string {
    return toBase64(this.#random.pick(VALUES));
  }

  /** Returns a single key, a prefix or a range. With `mayBeEmpty`, the range may end at or before its start. */
  #keys(mayBeEmpty: boolean): Keys {
    const random = this.#random;
    const kind = random.below(6);
    if (kind < 2) return this.#key();
    if (kind < 4) {
      const prefix = random.pick(PREFIXES);
      return { key: toBase64(prefix === "" ? "\0" : prefix), range_end: toBase64(endOfPrefix(prefix)) };
    }
    const [one, other] = [random.pick(KEYS), random.pick(KEYS)];
    if (kind < 5) return { key: toBase64(one), range_end: toBase64("\0") };
    const inOrder = one < other || (mayBeEmpty && random.chance(0.3));
    const [key, end] = inOrder ? [one, other] : [other, one];
    return { key: toBase64(key), range_end: toBase64(key === end && !mayBeEmpty ? `${end}\0` : end) };
  }

  /** Returns a recent revision, or occasionally a future one. */
  #pastRevision(): number {
    return Math.max(1, this.#revision + 1 - this.#random.below(HISTORY));
  }

  /** Returns a recent lease, or occasionally one that was never granted. */
  #lease(): number {
    return this.#leases.length === 0 || this.#random.chance(0.05)
      ? 999_999
      : this.#random.pick(this.#leases.slice(-5));
  }
}
