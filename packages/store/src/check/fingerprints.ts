import { crc32 } from "node:zlib";

/** The set is partitioned so that resizing one partition blocks the event loop only briefly (C5). */
const PARTS = 251;
const SLOTS_AT_FIRST = 16;

interface Part {
  slots: Uint32Array;
  used: number;
}

/**
 * An approximate set of (number, key) pairs that uses 5 to 11 bytes per pair. With ten million pairs, the false
 * positive rate is about 1 in 100,000.
 */
export class Fingerprints {
  readonly #parts = new Map<number, Part>();

  add(number: number, key: Buffer): void {
    let part = this.#parts.get(number % PARTS);
    if (part === undefined) {
      part = { slots: new Uint32Array(SLOTS_AT_FIRST), used: 0 };
      this.#parts.set(number % PARTS, part);
    }
    const print = fingerprint(number, key);
    part.slots[slotOf(part.slots, print)] = print;
    part.used += 1;
    if (4 * part.used < 3 * part.slots.length) return;
    const larger = new Uint32Array(2 * part.slots.length);
    for (const each of part.slots) if (each !== 0) larger[slotOf(larger, each)] = each;
    part.slots = larger;
  }

  has(number: number, key: Buffer): boolean {
    const slots = this.#parts.get(number % PARTS)?.slots;
    return slots !== undefined && slots[slotOf(slots, fingerprint(number, key))] !== 0;
  }
}

/** Never returns 0, which marks a free slot. */
function fingerprint(number: number, key: Buffer): number {
  return (crc32(key) ^ Math.imul(number >>> 0, 0x9e3779b1)) >>> 0 || 1;
}

/** Returns the slot that holds the fingerprint, or the free slot where it belongs. */
function slotOf(slots: Uint32Array, print: number): number {
  const mask = slots.length - 1;
  let slot = (print ^ (print >>> 16)) & mask;
  while (slots[slot] !== 0 && slots[slot] !== print) slot = (slot + 1) & mask;
  return slot;
}
