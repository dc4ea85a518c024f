import { ChangePlace } from "../record/change-place.js";
import type { Order } from "./latest-scan.js";
import { compareKeys } from "../tables/key-order.js";
import type { Memtable } from "./memtable.js";

/**
 * A scan fetches few versions at first, since many callers want no more, and then twice as many each time.
 */
const CHUNK_MIN = 8;
const CHUNK_MAX = 256;
const BEHIND_KEY = Buffer.alloc(1);

/** The keys in [start, end); a null `end` is open. */
export interface Keys {
  readonly start: Buffer;
  readonly end: Buffer | null;
}

/**
 * Scans memtables in key order. If several have a key, the one listed first counts. Versions are looked up as
 * the scan reaches them, so a short scan is cheap. Puts that come meanwhile may or may not show: a key can
 * come with a later version, and a new key can appear.
 */
export class MemtableScan {
  readonly #memtables: readonly SingleScan[];
  readonly #sign: 1 | -1;

  constructor(memtables: readonly Memtable[], keys: Keys, order: Order) {
    for (const { changes } of memtables) changes.lend();
    this.#memtables = memtables.map((memtable) => new SingleScan(memtable, keys, order));
    this.#sign = order === "ascending" ? 1 : -1;
  }

  /**
   * Locates the next version, until `pass`; null at the end. A caller that merges in another source must call
   * this before each key that it takes from there.
   */
  head(): ChangePlace | null {
    let first: ChangePlace | null = null;
    for (const memtable of this.#memtables) {
      const place = memtable.head();
      if (place !== null && (first === null || this.#sign * compare(place, first) < 0)) first = place;
    }
    return first;
  }

  /** Moves past the key that `head` returned. */
  pass(): void {
    const first = this.head();
    if (first === null) return;
    for (const memtable of this.#memtables) {
      const place = memtable.head();
      if (place !== first && place !== null && compare(place, first) === 0) memtable.pass();
    }
    for (const memtable of this.#memtables) if (memtable.head() === first) memtable.pass();
  }
}

function compare(a: ChangePlace, b: ChangePlace): number {
  return compareKeys(a.bytes, a.keyFrom, a.headerFrom, b.bytes, b.keyFrom, b.headerFrom);
}

class SingleScan {
  readonly #memtable: Memtable;
  readonly #order: Order;
  /** The range that has not been fetched yet. */
  #left: Keys;
  /** Changes never move, so their addresses stay valid. */
  #chunk: readonly number[] = [];
  #at = 0;
  #chunkMax = CHUNK_MIN;
  #hasEnded = false;
  readonly #place = new ChangePlace();
  #isPlaced = false;

  constructor(memtable: Memtable, keys: Keys, order: Order) {
    this.#memtable = memtable;
    this.#left = keys;
    this.#order = order;
  }

  head(): ChangePlace | null {
    if (this.#isPlaced) return this.#place;
    if (this.#at === this.#chunk.length && !this.#hasEnded) this.#take();
    const address = this.#chunk[this.#at];
    if (address === undefined) return null;
    this.#memtable.changes.locate(address, this.#place);
    this.#isPlaced = true;
    return this.#place;
  }

  pass(): void {
    this.#at += 1;
    this.#isPlaced = false;
  }

  #take(): void {
    const { start, end } = this.#left;
    const isAscending = this.#order === "ascending";
    const { changes, slots } = this.#memtable;
    const chunk: number[] = [];
    for (const address of isAscending ? slots.in(start, end) : slots.back(start, end)) {
      chunk.push(address);
      if (chunk.length === this.#chunkMax) break;
    }
    this.#chunk = chunk;
    this.#at = 0;
    this.#chunkMax = Math.min(2 * this.#chunkMax, CHUNK_MAX);
    const last = chunk.at(-1);
    // The end is final: a key that is added later is newer than the scan, and other sources may have passed
    // it.
    if (last === undefined) {
      this.#hasEnded = true;
      return;
    }
    changes.locate(last, this.#place);
    const { bytes, headerFrom, keyFrom } = this.#place;
    const key = bytes.subarray(keyFrom, headerFrom);
    this.#left = isAscending
      ? { start: Buffer.concat([key, BEHIND_KEY]), end }
      : { start, end: Buffer.from(key) };
  }
}
