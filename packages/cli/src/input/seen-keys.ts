import { hash } from "node:crypto";

/** A slot holds two words of the key's hash and the line number. Line 0 marks a free slot. */
const SLOT_WORDS = 3;
const FIRST_SLOTS = 1024;

/**
 * Remembers the last line in which each imported key appeared. A Map is limited to 2^24 entries and would keep every
 * key on the heap, so this table stores 64-bit hashes, at 16 to 32 bytes per key. Even with 100 million keys, the
 * chance of a hash collision is below 1 in 1,000, and a collision causes only a false warning.
 */
export class SeenKeys {
  #words = new Uint32Array(FIRST_SLOTS * SLOT_WORDS);
  #count = 0;

  /** Records the key, and returns the line in which it last appeared, or null. */
  add(key: Buffer, line: number): number | null {
    const digest = hash("sha256", key, "buffer");
    const before = this.#put(digest.readUInt32LE(0), digest.readUInt32LE(4), line);
    if (before !== 0) return before;
    this.#count += 1;
    if (this.#count * SLOT_WORDS > this.#words.length * 0.75) this.#grow();
    return null;
  }

  /** Stores the line for a hash, and returns the previous line or 0. */
  #put(low: number, high: number, line: number): number {
    const words = this.#words;
    let at = (low % (words.length / SLOT_WORDS)) * SLOT_WORDS;
    while (words[at + 2] !== 0 && (words[at] !== low || words[at + 1] !== high))
      at = (at + SLOT_WORDS) % words.length;
    const before = words[at + 2] ?? 0;
    words[at] = low;
    words[at + 1] = high;
    words[at + 2] = line;
    return before;
  }

  #grow(): void {
    const old = this.#words;
    this.#words = new Uint32Array(old.length * 2);
    for (let at = 0; at < old.length; at += SLOT_WORDS) {
      const line = old[at + 2] ?? 0;
      if (line !== 0) this.#put(old[at] ?? 0, old[at + 1] ?? 0, line);
    }
  }
}
