import { MutableKeyRef } from "./key-list.js";
import type { KeyList } from "./key-list.js";
import { compareKeys } from "../tables/key-order.js";

/** The part [from, to) of a run. A run is an array of slots (indexes into a `KeyList`), sorted by their keys. */
export interface RunPart {
  readonly run: Uint32Array;
  readonly from: number;
  readonly to: number;
}

/** Merges sorted runs into one ascending or descending sequence of slots. No key may be in two runs. */
export class SlotCursor {
  readonly #sign: 1 | -1;
  readonly #sharedBytes: number;
  /** The cursors that are not exhausted, sorted by their current keys. */
  readonly #heads: RunCursor[];

  /** All keys must share their first `sharedBytes` bytes, which comparisons skip. */
  constructor(keys: KeyList, parts: readonly RunPart[], sign: 1 | -1, sharedBytes: number) {
    this.#sign = sign;
    this.#sharedBytes = sharedBytes;
    this.#heads = parts
      .map((part) => new RunCursor(keys, part, sign))
      .filter((cursor) => cursor.next())
      .sort((a, b) => this.#compare(a.keyRef, b.keyRef));
  }

  /** Returns the next slot, or -1 at the end. */
  next(): number {
    const heads = this.#heads;
    if (heads.length === 0) return -1;
    const first = heads[0] as RunCursor;
    const { slot } = first;
    if (!first.next()) {
      heads.shift();
      return slot;
    }
    // The first cursor has a new key, so one step of an insertion sort puts it in its place.
    let at = 1;
    for (; at < heads.length; at++) {
      const other = heads[at] as RunCursor;
      if (this.#compare(first.keyRef, other.keyRef) < 0) break;
      heads[at - 1] = other;
    }
    heads[at - 1] = first;
    return slot;
  }

  #compare(a: MutableKeyRef, b: MutableKeyRef): number {
    const shared = this.#sharedBytes;
    const order = compareKeys(
      a.bytes,
      a.keyFrom + shared,
      a.headerFrom,
      b.bytes,
      b.keyFrom + shared,
      b.headerFrom,
    );
    return this.#sign * order;
  }
}

class RunCursor {
  slot = -1;
  readonly keyRef = new MutableKeyRef();
  readonly #keys: KeyList;
  readonly #run: Uint32Array;
  readonly #step: 1 | -1;
  #at: number;
  #slotsLeft: number;

  constructor(keys: KeyList, { run, from, to }: RunPart, step: 1 | -1) {
    this.#keys = keys;
    this.#run = run;
    this.#step = step;
    this.#at = step === 1 ? from : to - 1;
    this.#slotsLeft = to - from;
  }

  next(): boolean {
    if (this.#slotsLeft === 0) return false;
    const run = this.#run;
    const at = this.#at;
    this.slot = (run[at] as number) | 0;
    this.#keys.locate(this.slot, this.keyRef);
    this.#at = at + this.#step;
    this.#slotsLeft -= 1;
    return true;
  }
}
