import type { KeyRef } from "./sort-by-key.js";
import { copyBytes } from "../tables/entries.js";

const SLAB_BYTES = 64 * 1024;
const KEYS_MIN = 1_024;
/** `clear` keeps up to 4 MiB, which is enough for 250,000 keys of 16 bytes. */
const SLABS_KEPT_MAX = 64;

/**
 * The location of a key, which is bytes[keyFrom, headerFrom). No header follows here. The name matches `ChangeRef`,
 * where one does, so that the same functions compare both. Instances are reused to avoid allocations.
 */
export class MutableKeyRef implements KeyRef {
  bytes: Buffer = Buffer.alloc(0);
  keyFrom = 0;
  headerFrom = 0;
}

/**
 * Stores copies of keys contiguously, numbered from 0 in insertion order. The originals are scattered over records
 * that are about twenty times as large as a key, so sorting the originals would cause far more cache misses.
 */
export class KeyList {
  readonly #slabs: Buffer[] = [];
  /** The index of the slab being filled. Initially there is none, and `#usedBytes` forces an allocation. */
  #slabIndex = -1;
  #usedBytes = SLAB_BYTES + 1;
  #count = 0;
  /** Three numbers per key: its slab, its start offset and its end offset. */
  #bounds = new Uint32Array(3 * KEYS_MIN);

  add(source: Buffer, from: number, to: number): void {
    const length = to - from;
    if (this.#usedBytes + length > SLAB_BYTES) {
      this.#slabIndex += 1;
      this.#usedBytes = 0;
      const spare = this.#slabs[this.#slabIndex];
      if (spare === undefined || spare.length < length)
        this.#slabs[this.#slabIndex] = Buffer.allocUnsafeSlow(Math.max(SLAB_BYTES, length));
    }
    const slab = this.#slabIndex;
    const bytes = this.#slabs[slab] as Buffer;
    const start = this.#usedBytes;
    copyBytes(source, from, to, bytes, start);
    this.#usedBytes = start + length;
    const at = 3 * this.#count;
    if (at === this.#bounds.length) {
      const larger = new Uint32Array(2 * at);
      larger.set(this.#bounds);
      this.#bounds = larger;
    }
    this.#bounds[at] = slab;
    this.#bounds[at + 1] = start;
    this.#bounds[at + 2] = this.#usedBytes;
    this.#count += 1;
  }

  clear(): void {
    const firstOversized = this.#slabs.findIndex((slab) => slab.length > SLAB_BYTES);
    this.#slabs.length = Math.min(firstOversized < 0 ? this.#slabs.length : firstOversized, SLABS_KEPT_MAX);
    this.#slabIndex = -1;
    this.#usedBytes = SLAB_BYTES + 1;
    this.#count = 0;
  }

  locate(number: number, ref: MutableKeyRef): void {
    const at = 3 * number;
    ref.bytes = this.#slabs[this.#bounds[at] ?? 0] as Buffer;
    ref.keyFrom = this.#bounds[at + 1] ?? 0;
    ref.headerFrom = this.#bounds[at + 2] ?? 0;
  }
}
