import { ChangePlace } from "../record/change-place.js";
import type { Order } from "./latest-scan.js";
import { compareKeys } from "../tables/key-order.js";
import type { UnsettledLayer } from "./unsettled.js";

/** Versions that are taken from a layer at once: few at first, for those who want no more, then twice as many each time. */
const CHUNK_MIN = 8;
const CHUNK_MAX = 256;
const BEHIND_KEY = Buffer.alloc(1);

/** Of the keys in [start, end); null for no end. */
export interface Keys {
  readonly start: Buffer;
  readonly end: Buffer | null;
}

/**
 * The versions of the keys in layers, in order; of a key that is in more than one, that of the layer which is named first. They are
 * looked up as the scan comes to them, so that it costs no more than what is taken of it. What is put into a layer meanwhile may
 * come or not, so a key's version is the one of the scan's beginning or a later one, and a key may come that is newer than that.
 */
export class UnsettledScan {
  readonly #layers: readonly LayerScan[];
  readonly #sign: 1 | -1;

  constructor(layers: readonly UnsettledLayer[], keys: Keys, order: Order) {
    for (const { changes } of layers) changes.lend();
    this.#layers = layers.map((layer) => new LayerScan(layer, keys, order));
    this.#sign = order === "ascending" ? 1 : -1;
  }

  /**
   * Where the version lies that comes next, until `pass`; null at the end. To be looked at before a key of another source is taken as the
   * next one.
   */
  head(): ChangePlace | null {
    let first: ChangePlace | null = null;
    for (const layer of this.#layers) {
      const place = layer.head();
      if (place !== null && (first === null || this.#sign * compare(place, first) < 0)) first = place;
    }
    return first;
  }

  /** Goes on behind the key that `head` told of. */
  pass(): void {
    const first = this.head();
    if (first === null) return;
    for (const layer of this.#layers) {
      const place = layer.head();
      if (place !== first && place !== null && compare(place, first) === 0) layer.pass();
    }
    for (const layer of this.#layers) if (layer.head() === first) layer.pass();
  }
}

function compare(a: ChangePlace, b: ChangePlace): number {
  return compareKeys(a.bytes, a.keyFrom, a.headerFrom, b.bytes, b.keyFrom, b.headerFrom);
}

class LayerScan {
  readonly #layer: UnsettledLayer;
  readonly #order: Order;
  /** What was not taken yet. */
  #left: Keys;
  /** Addresses of changes, which stay where they are. */
  #chunk: readonly number[] = [];
  #at = 0;
  #chunkMax = CHUNK_MIN;
  #hasEnded = false;
  readonly #place = new ChangePlace();
  #isPlaced = false;

  constructor(layer: UnsettledLayer, keys: Keys, order: Order) {
    this.#layer = layer;
    this.#left = keys;
    this.#order = order;
  }

  head(): ChangePlace | null {
    if (this.#isPlaced) return this.#place;
    if (this.#at === this.#chunk.length && !this.#hasEnded) this.#take();
    const address = this.#chunk[this.#at];
    if (address === undefined) return null;
    this.#layer.changes.locate(address, this.#place);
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
    const { changes, slots } = this.#layer;
    const chunk: number[] = [];
    for (const address of isAscending ? slots.in(start, end) : slots.back(start, end)) {
      chunk.push(address);
      if (chunk.length === this.#chunkMax) break;
    }
    this.#chunk = chunk;
    this.#at = 0;
    this.#chunkMax = Math.min(2 * this.#chunkMax, CHUNK_MAX);
    const last = chunk.at(-1);
    // What is put in behind the end is newer than the scan, and other sources may have gone on by then.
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
