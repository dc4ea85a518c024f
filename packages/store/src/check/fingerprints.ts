import { hashKey } from "../tables/key-order.js";

/** The set is partitioned so that resizing one partition blocks the event loop only briefly (C5). */
const PARTS = 251;
const SLOTS_AT_FIRST = 16;

interface Part {
  slots: Int32Array;
  used: number;
}

/**
 * An approximate set of (number, key) pairs that uses 5 to 11 bytes per pair. With ten million pairs, the false
 * positive rate is about 1 in 100,000. The audit of a store uses it to remember which records it has seen.
 *
 * The set stores only a pair's hash, its `print`, in one of PARTS hash tables with linear probing. The caller gets the
 * two arguments of `add` and `has` from `fingerprint` and `partOf`.
 */
export class Fingerprints {
  readonly #parts = Array.from({ length: PARTS }, (): Part | null => null);

  add(partNumber: number, print: number): void {
    const part = (this.#parts[partNumber] ??= { slots: new Int32Array(SLOTS_AT_FIRST), used: 0 });
    part.slots[slotOf(part.slots, print)] = print;
    part.used += 1;
    if (4 * part.used < 3 * part.slots.length) return;
    const larger = new Int32Array(2 * part.slots.length);
    for (const each of part.slots) if (each !== 0) larger[slotOf(larger, each)] = each;
    part.slots = larger;
  }

  has(partNumber: number, print: number): boolean {
    const slots = this.#parts[partNumber]?.slots;
    return slots !== undefined && slots[slotOf(slots, print)] !== 0;
  }
}

/** Hashes a pair to 32 bits. It never returns 0, which marks a free slot. */
export function fingerprint(number: number, key: Buffer): number {
  return hashKey(key, 0, key.length) ^ Math.imul(number >>> 0, 0x9e3779b1) || 1;
}

/** Chooses a pair's partition. Using the fingerprint spreads the keys that share one lease or one revision. */
export function partOf(number: number, print: number): number {
  return ((number % PARTS) + (print >>> 8)) % PARTS;
}

/** Returns the slot that holds the fingerprint, or the free slot where it belongs. */
function slotOf(slots: Int32Array, print: number): number {
  const mask = slots.length - 1;
  let slot = (print ^ (print >>> 16)) & mask;
  while (slots[slot] !== 0 && slots[slot] !== print) slot = (slot + 1) & mask;
  return slot;
}
