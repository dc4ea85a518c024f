import { NO_BYTES } from "@raftkv/base";
import { copyBytes, withCapacity } from "./entries.js";
import { SHORT_BYTES, compareKeys, sharedBytes } from "./key-order.js";

/** Keeps a copy of the last key of a series, whose buffers are reused. */
export class LastKey {
  #bytes = NO_BYTES;
  #length = -1;

  /** The key, or null before the first one. */
  get key(): Buffer | null {
    return this.#length < 0 ? null : this.#bytes.subarray(0, this.#length);
  }

  /** Takes the next key, and compares it with the one before, as `compareKeys` does. The first key gives NaN. */
  follow(key: Buffer, from: number, to: number): number {
    const length = this.#length;
    // Neighbours differ only in their last bytes, so only those are copied.
    const shared = to - from > SHORT_BYTES ? 0 : sharedBytes(key, from, to, this.#bytes, 0, length);
    const order = length < 0 ? NaN : compareKeys(key, from + shared, to, this.#bytes, shared, length);
    this.#bytes = withCapacity(this.#bytes, shared, to - from - shared);
    copyBytes(key, from + shared, to, this.#bytes, shared);
    this.#length = to - from;
    return order;
  }
}
