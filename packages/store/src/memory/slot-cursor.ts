import { KeySpot } from "./key-list.js";
import type { KeyList } from "./key-list.js";
import { compareKeys } from "../tables/key-order.js";

/** The keys of so many slots of a run are fetched at a time. */
const AHEAD = 16;

/** The slots in [from, to) of a run, which lists slots in the order of their keys. */
export interface RunPart {
  readonly run: Uint32Array;
  readonly from: number;
  readonly to: number;
}

/** Merges several runs into one sequence of slots, in the order of their keys or against it. No key is in two of them. */
export class SlotCursor {
  readonly #sign: 1 | -1;
  readonly #sharedBytes: number;
  /** Those that have not ended, in the order of their next keys. */
  readonly #heads: RunCursor[];

  /** All keys begin with the same `sharedBytes`, which are not compared. */
  constructor(keys: KeyList, parts: readonly RunPart[], sign: 1 | -1, sharedBytes: number) {
    this.#sign = sign;
    this.#sharedBytes = sharedBytes;
    this.#heads = parts
      .map((part) => new RunCursor(keys, part, sign))
      .filter((cursor) => cursor.next())
      .sort((a, b) => this.#compare(a.spot, b.spot));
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
    let at = 1;
    for (; at < heads.length; at++) {
      const other = heads[at] as RunCursor;
      if (this.#compare(first.spot, other.spot) < 0) break;
      heads[at - 1] = other;
    }
    heads[at - 1] = first;
    return slot;
  }

  #compare(a: KeySpot, b: KeySpot): number {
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
  /** The slot that `next` came to, and the location of its key. */
  slot = -1;
  readonly spot = new KeySpot();
  readonly #keys: KeyList;
  readonly #run: Uint32Array;
  readonly #step: 1 | -1;
  #at: number;
  #left: number;

  constructor(keys: KeyList, { run, from, to }: RunPart, step: 1 | -1) {
    this.#keys = keys;
    this.#run = run;
    this.#step = step;
    this.#at = step === 1 ? from : to - 1;
    this.#left = to - from;
  }

  /** Goes to the next slot; false at the end. */
  next(): boolean {
    if (this.#left === 0) return false;
    const run = this.#run;
    const at = this.#at;
    if (this.#left % AHEAD === 0)
      for (let i = 0; i < AHEAD; i++) this.#keys.prefetch(run[at + i * this.#step] as number);
    this.slot = (run[at] as number) | 0;
    this.#keys.locate(this.slot, this.spot);
    this.#at = at + this.#step;
    this.#left -= 1;
    return true;
  }
}
