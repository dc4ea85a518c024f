import type { Random } from "@raftkv/kit";

// Requests as etcd's JSON gateway takes them, `POST /v3/PATH` with BODY: keys and values are in base64 there.

export interface Keys {
  readonly key: string;
  /** Exclusive. Absent: the one key; a zero byte: no upper bound. */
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
      /** The latest revision: with its events the answer is complete. */
      readonly until: number;
    };

/** Few, so that they meet often, and all where a mistake with a bound would show. */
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
/** So far back do reads and compactions go. */
const HISTORY = 25;
const TXN_DEPTH_MAX = 4;
/** Behind all keys. With a zero byte as its end etcd overlooks that a transaction deletes what it puts. */
export const BEHIND_ALL = "\xff\xff\xff";

export const toBase64 = (text: string): string => Buffer.from(text, "latin1").toString("base64");

/** Where the keys end that begin with `prefix`, as etcd's client has it. */
export function endOfPrefix(prefix: string): string {
  const kept = prefix.replace(/\xff+$/, "");
  return kept === "" ? "\0" : kept.slice(0, -1) + String.fromCharCode(kept.charCodeAt(kept.length - 1) + 1);
}

/** Draws requests that have to do with what is there. */
export class Requests {
  readonly #random: Random;
  /** All that were granted, also those that are gone. */
  readonly #leases: number[] = [];
  #revision = 1;
  /** Up to where history was compacted. */
  #floor = 0;

  constructor(random: Random) {
    this.#random = random;
  }

  /** It was carried out. */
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
    // A watch is complete with the event of the latest revision, and an empty store has none.
    if (this.#revision === 1) return { path: "kv/put", body: this.#put() };
    const all = { key: toBase64("\0"), range_end: toBase64("\0") };
    const from = Math.min(this.#pastRevision(), this.#revision);
    // At the floor etcd tells the puts and may miss a delete, raftkv tells nothing.
    const start = from === this.#floor ? from - 1 : from;
    const watch = { ...all, start_revision: start, prev_kv: random.chance(0.5) };
    return { path: "watch", body: { create_request: watch }, until: this.#revision };
  }

  /** @param alone not in a transaction: there etcd has more options than raftkv. */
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

  /** With one transaction among them at most: etcd overlooks that one puts what another one behind it deletes. */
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

  /** One key, a prefix, all from a key on, or a range. @param mayBeEmpty it may end at its start, or before. */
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

  /** Now and then one that is still to come. */
  #pastRevision(): number {
    return Math.max(1, this.#revision + 1 - this.#random.below(HISTORY));
  }

  /** Now and then one that never was. */
  #lease(): number {
    return this.#leases.length === 0 || this.#random.chance(0.05)
      ? 999_999
      : this.#random.pick(this.#leases.slice(-5));
  }
}
