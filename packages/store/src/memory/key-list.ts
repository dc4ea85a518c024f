import type { KeyPlace } from "./sort-by-key.js";
import { PREFETCHED } from "../bytes/prefetch.js";
import { copyBytes } from "../tables/entries.js";

const SLAB_BYTES = 64 * 1024;
const KEYS_MIN = 1_024;
/** Four mebibytes: the keys of 250,000 changes with 16 bytes each. */
const SLABS_KEPT_MAX = 64;

/** Where a key lies. One object is filled again and again. */
export class KeySpot implements KeyPlace {
  bytes: Buffer = Buffer.alloc(0);
  keyFrom = 0;
  headerFrom = 0;
}

/**
 * Holds copies of keys end to end, numbered from 0 in the order of their arrival, so that they can be sorted quickly.
 * A million keys take 16 MiB, a twentieth of their changes, so a sort waits for memory only a tenth as long.
 */
export class KeyList {
  readonly #slabs: Buffer[] = [];
  /** The one that is being filled, and how much of it is; there is none yet. */
  #slab = -1;
  #used = SLAB_BYTES + 1;
  #count = 0;
  /** Of each key: its slab, where it begins there, and where it ends. */
  #places = new Uint32Array(3 * KEYS_MIN);

  add(source: Buffer, from: number, to: number): void {
    const length = to - from;
    if (this.#used + length > SLAB_BYTES) {
      this.#slab += 1;
      this.#used = 0;
      // One from before may be there, see `clear`.
      const spare = this.#slabs[this.#slab];
      if (spare === undefined || spare.length < length)
        this.#slabs[this.#slab] = Buffer.allocUnsafeSlow(Math.max(SLAB_BYTES, length));
    }
    const slab = this.#slab;
    const bytes = this.#slabs[slab] as Buffer;
    const start = this.#used;
    copyBytes(source, from, to, bytes, start);
    this.#used = start + length;
    const place = 3 * this.#count;
    if (place === this.#places.length) {
      const larger = new Uint32Array(2 * place);
      larger.set(this.#places);
      this.#places = larger;
    }
    this.#places[place] = slab;
    this.#places[place + 1] = start;
    this.#places[place + 2] = this.#used;
    this.#count += 1;
  }

  /** Makes it empty, and keeps most of its memory. */
  clear(): void {
    const large = this.#slabs.findIndex((slab) => slab.length > SLAB_BYTES);
    this.#slabs.length = Math.min(large < 0 ? this.#slabs.length : large, SLABS_KEPT_MAX);
    this.#slab = -1;
    this.#used = SLAB_BYTES + 1;
    this.#count = 0;
  }

  /** Has the processor fetch the key with that number. */
  prefetch(number: number): void {
    const places = this.#places;
    const bytes = this.#slabs[places[3 * number] as number] as Buffer;
    PREFETCHED[0] = bytes[places[3 * number + 1] as number] ?? 0;
  }

  /** Says where the key with that number lies. */
  locate(number: number, spot: KeySpot): void {
    const place = 3 * number;
    spot.bytes = this.#slabs[this.#places[place] ?? 0] as Buffer;
    spot.keyFrom = this.#places[place + 1] ?? 0;
    spot.headerFrom = this.#places[place + 2] ?? 0;
  }
}
