import { inTurns } from "./in-turns.js";

/** This gives a false positive rate of about 1 in 60. */
const BITS_PER_KEY = 10;
/** All bits of a key are in one CPU cache line, so that a lookup causes only one cache miss. */
const LINE_BYTES = 64;
const LINE_BITS = 8 * LINE_BYTES;
const LINE_WORDS = LINE_BYTES / Int32Array.BYTES_PER_ELEMENT;
/** Folding this many words blocks the event loop for about half a millisecond (C5). */
const WORDS_PER_TURN = 256 * 1024;
/** The number of hash bits needed to select one bit of a line. */
const BIT_INDEX_BITS = 9;
const BIT_INDEX_MASK = LINE_BITS - 1;

/**
 * A blocked Bloom filter, which lets a lookup skip tables that do not have the key. The filter consists of a
 * power-of-two number of cache lines. See Putze, Sanders and Singler, "Cache-, hash- and space-efficient Bloom filters"
 * (2007).
 */
export class BloomFilter {
  readonly bytes: Buffer;
  readonly #lineMask: number;

  constructor(bytes: Buffer) {
    this.bytes = bytes;
    this.#lineMask = bytes.length / LINE_BYTES - 1;
  }

  static for(keysMax: number): BloomFilter {
    return new BloomFilter(Buffer.alloc(linesFor(keysMax) * LINE_BYTES));
  }

  static isLength(bytes: number): boolean {
    const lines = bytes / LINE_BYTES;
    return Number.isInteger(lines) && lines > 0 && Number.isInteger(Math.log2(lines));
  }

  /** Returns a filter shrunk to fit `keys` keys, by ORing halves together. This instance becomes invalid. */
  async folded(keys: number): Promise<BloomFilter> {
    const { buffer, byteOffset, length } = this.bytes;
    const words = new Int32Array(buffer, byteOffset, length / Int32Array.BYTES_PER_ELEMENT);
    let lines = length / LINE_BYTES;
    for (; lines > linesFor(keys); lines /= 2) {
      const half = (lines * LINE_WORDS) / 2;
      const fold = (from: number, to: number): void => {
        for (let i = from; i < to; i++) words[i] = (words[i] ?? 0) | (words[half + i] ?? 0);
      };
      await inTurns(half, fold, WORDS_PER_TURN);
    }
    return new BloomFilter(this.bytes.subarray(0, lines * LINE_BYTES));
  }

  add(hash: number): void {
    const line = (hash & this.#lineMask) * LINE_BYTES;
    this.#setThree(line, firstBits(hash));
    this.#setThree(line, secondBits(hash));
  }

  mayHave(hash: number): boolean {
    const line = (hash & this.#lineMask) * LINE_BYTES;
    return this.#hasThree(line, firstBits(hash)) && this.#hasThree(line, secondBits(hash));
  }

  #hasThree(line: number, bits: number): boolean {
    return (
      this.#has(line, bits & BIT_INDEX_MASK) &&
      this.#has(line, (bits >>> BIT_INDEX_BITS) & BIT_INDEX_MASK) &&
      this.#has(line, (bits >>> (2 * BIT_INDEX_BITS)) & BIT_INDEX_MASK)
    );
  }

  #setThree(line: number, bits: number): void {
    this.#set(line, bits & BIT_INDEX_MASK);
    this.#set(line, (bits >>> BIT_INDEX_BITS) & BIT_INDEX_MASK);
    this.#set(line, (bits >>> (2 * BIT_INDEX_BITS)) & BIT_INDEX_MASK);
  }

  #set(line: number, bit: number): void {
    const at = line + (bit >>> 3);
    this.bytes[at] = (this.bytes[at] ?? 0) | (1 << (bit & 7));
  }

  #has(line: number, bit: number): boolean {
    return ((this.bytes[line + (bit >>> 3)] ?? 0) & (1 << (bit & 7))) !== 0;
  }
}

function linesFor(keys: number): number {
  return 2 ** Math.ceil(Math.log2(Math.max(1, (keys * BITS_PER_KEY) / LINE_BITS)));
}

/** This and `secondBits` each derive 27 bits from the hash, which select three bits of the key's line. */
function firstBits(hash: number): number {
  return Math.imul(hash, 0x9e37_79b1) >>> 5;
}

function secondBits(hash: number): number {
  return Math.imul(hash ^ (hash >>> 15), 0xc2b2_ae35) >>> 5;
}
