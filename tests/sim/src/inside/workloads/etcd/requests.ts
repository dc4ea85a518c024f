// Draws requests that use every field which the model knows.
import { COMPARE_TARGET, FILTER_TYPE } from "@raftkv/etcd";
import type { Compare, Init, RangeRequest, RequestOp, TxnRequest, WatchCreateRequest } from "@raftkv/etcd";
import type { Random } from "@raftkv/kit";
import type { Members } from "./members.js";

const KEYS = 10;
/** Requests about the past go at most this many revisions back. */
const BACK_MAX = 200;
/** A few values are this long, so that a handful of events fill a fragment of the smallest size. */
const LONG_VALUE_BYTES = 400;

const keyOf = (at: number): Buffer => Buffer.from(`etcd-model/${String.fromCharCode(0x61 + at)}`);

export const ALL_KEYS = { key: keyOf(0), range_end: keyOf(KEYS) };

export class Requests {
  readonly #random: Random;
  readonly #members: Members;
  #values = 0;

  constructor(random: Random, members: Members) {
    this.#random = random;
    this.#members = members;
  }

  write(): Init<RequestOp> {
    const random = this.#random;
    if (random.chance(0.35)) return { request_txn: this.#txn(0, KEYS) };
    return this.#change(0, KEYS, random.chance(0.2) ? LONG_VALUE_BYTES : 0);
  }

  put(): Init<RequestOp> {
    return { request_put: { key: keyOf(this.#random.below(KEYS)), value: this.#value(0) } };
  }

  read(serializable: boolean): Init<RequestOp> {
    const range = (): Init<RequestOp> => ({ request_range: { ...this.#range(), serializable } });
    if (this.#random.chance(0.8)) return range();
    return { request_txn: { compare: [this.#compare()], success: [range(), range()], failure: [range()] } };
  }

  watch(): Init<WatchCreateRequest> {
    const random = this.#random;
    const start = random.pick([0, 0, this.#past(), this.#members.shown + random.below(5)]);
    return {
      ...(random.chance(0.5) ? ALL_KEYS : this.#keys(0, KEYS)),
      start_revision: start,
      prev_kv: random.chance(0.5),
      progress_notify: random.chance(0.5),
      fragment: random.chance(0.5),
      filters: random.pick([[], [], [], [FILTER_TYPE.NOPUT], [FILTER_TYPE.NODELETE]]),
    };
  }

  /** A transaction may write a key only once, so each operation of a branch writes in its own part of [from, to). */
  #txn(from: number, to: number): Init<TxnRequest> {
    const random = this.#random;
    const branch = (): Init<RequestOp>[] => {
      const middle = random.between(from, to);
      const parts = [[from, middle] as const, [middle, to] as const].filter(([low, high]) => low < high);
      const changes = parts.map(([low, high]) =>
        to - from === KEYS && high - low < KEYS && random.chance(0.15)
          ? { request_txn: this.#txn(low, high) }
          : this.#change(low, high, 0),
      );
      return random.shuffled([...changes, ...(random.chance(0.5) ? [{ request_range: this.#range() }] : [])]);
    };
    const compare = Array.from({ length: random.below(3) }, () => this.#compare());
    return { compare, success: branch(), failure: random.chance(0.6) ? branch() : [] };
  }

  #change(from: number, to: number, valueBytes: number): Init<RequestOp> {
    const random = this.#random;
    const prev_kv = random.chance(0.4);
    if (random.chance(0.15)) return { request_delete_range: { ...this.#keys(from, to), prev_kv } };
    return {
      request_put: { key: keyOf(random.between(from, to - 1)), value: this.#value(valueBytes), prev_kv },
    };
  }

  #range(): Init<RangeRequest> {
    const random = this.#random;
    const sometimes = (chance: number, value: number): number => (random.chance(chance) ? value : 0);
    return {
      ...(random.chance(0.3) ? ALL_KEYS : this.#keys(0, KEYS)),
      limit: sometimes(0.4, random.between(1, 4)),
      revision: sometimes(0.2, this.#past()),
      sort_order: sometimes(0.4, random.below(3)),
      sort_target: sometimes(0.3, random.below(5)),
      keys_only: random.chance(0.1),
      count_only: random.chance(0.1),
      min_mod_revision: sometimes(0.08, this.#past()),
      max_mod_revision: sometimes(0.08, this.#past()),
      min_create_revision: sometimes(0.08, this.#past()),
      max_create_revision: sometimes(0.08, this.#past()),
    };
  }

  #compare(): Init<Compare> {
    const random = this.#random;
    const operand = random.pick([
      { target: COMPARE_TARGET.VERSION, version: random.below(4) },
      { target: COMPARE_TARGET.CREATE, create_revision: random.pick([0, this.#past()]) },
      { target: COMPARE_TARGET.MOD, mod_revision: this.#past() },
      {
        target: COMPARE_TARGET.VALUE,
        value: Buffer.from(String(Math.max(0, this.#values - random.below(20)))),
      },
    ]);
    return { ...this.#keys(0, KEYS), result: random.below(4), ...operand };
  }

  #keys(from: number, to: number): { key: Buffer; range_end?: Buffer } {
    const first = this.#random.between(from, to - 1);
    if (this.#random.chance(0.5)) return { key: keyOf(first) };
    return { key: keyOf(first), range_end: keyOf(this.#random.between(first + 1, to)) };
  }

  /** Returns a revision that some member has shown, and mostly a recent one. */
  #past(): number {
    return Math.max(0, this.#members.shown + 1 - Math.floor(this.#random.magnitude(1, BACK_MAX)));
  }

  #value(bytes: number): Buffer {
    this.#values += 1;
    return Buffer.from(String(this.#values).padEnd(bytes, "."));
  }
}
