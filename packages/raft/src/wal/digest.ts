import { crc32 } from "node:zlib";

const SMALL_BYTES = 32;

/**
 * Collects the scattered bytes that a batch's checksum covers, so that the CRC takes one native call per batch instead
 * of one per entry. The buffer is reused across batches.
 */
export class Digest {
  #bytes = Buffer.allocUnsafeSlow(4096);
  #length = 0;

  clear(): void {
    this.#length = 0;
  }

  add(source: Uint8Array, from: number, to: number): void {
    const end = this.#length + to - from;
    if (end > this.#bytes.length) this.#grow(end);
    if (to - from <= SMALL_BYTES) {
      // Most calls copy just one entry's length and checksum. For eight bytes, a loop is faster than a native call.
      for (let at = from, target = this.#length; at < to; at += 1, target += 1)
        this.#bytes[target] = source[at] ?? 0;
    } else {
      this.#bytes.set(source.subarray(from, to), this.#length);
    }
    this.#length = end;
  }

  checksum(seed: number): number {
    return crc32(this.#bytes.subarray(0, this.#length), seed);
  }

  #grow(bytes: number): void {
    const grown = Buffer.allocUnsafeSlow(Math.max(bytes, this.#bytes.length * 2));
    this.#bytes.copy(grown, 0, 0, this.#length);
    this.#bytes = grown;
  }
}
