import { hash } from "node:crypto";

/** Two words of a key's hash, and its line; a line of 0 marks a free slot. */
const SLOT_WORDS = 3;
const FIRST_SLOTS = 1024;

/**
 * In which line each key of an import stood last. A Map takes 2^24 entries and would hold every key in the heap, so this is a table of hashes, with
 * 16 to 32 bytes a key. Two keys may share their 64 bits, once in thousands of imports of 100 million keys: that gives a wrong warning, and both are put.
 */
export class SeenKeys {
  #words = new Uint32Array(FIRST_SLOTS * SLOT_WORDS);
  #count = 0;

  /** Notes the key. Gives the line in which it stood before, or null. */
  add(key: Buffer, line: number): number | null {
    const digest = hash("sha256", key, "buffer");
    const before = this.#put(digest.readUInt32LE(0), digest.readUInt32LE(4), line);
    if (before !== 0) return before;
    this.#count += 1;
    if (this.#count * SLOT_WORDS > this.#words.length * 0.75) this.#grow();
    return null;
  }

  /** Gives the line that the slot had. */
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
