const SLOTS_MIN = 64;
/** 2^32 divided by the golden ratio. Multiplying by it scatters consecutive ids, which keeps probe sequences short. */
const SPREAD = 0x9e37_79b1;

/**
 * A hash map from ids to short-lived objects such as in-flight requests. It uses linear probing.
 *
 * V8's `Map` would keep deleted objects alive for seconds. After many deletions, a `Map` moves to a new table, and the
 * abandoned table points to the new one. If an abandoned table is in the old generation, only a full GC frees it, and
 * until then it keeps every later table and its objects alive. With 256 puts in flight, this slows a minor GC from 2 ms
 * to 18 ms.
 */
export class ByNumber<T extends object> {
  #numbers = new Float64Array(SLOTS_MIN);
  #items: (T | undefined)[] = emptySlots(SLOTS_MIN);
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get(number: number): T | undefined {
    return this.#items[this.#slotOf(number)];
  }

  set(number: number, item: T): void {
    const slot = this.#slotOf(number);
    if (this.#items[slot] === undefined) this.#size += 1;
    this.#numbers[slot] = number;
    this.#items[slot] = item;
    if (this.#size * 2 > this.#items.length) this.#resize(this.#items.length * 2);
  }

  delete(number: number): boolean {
    return this.take(number) !== undefined;
  }

  take(number: number): T | undefined {
    const slot = this.#slotOf(number);
    const item = this.#items[slot];
    if (item === undefined) return undefined;
    this.#size -= 1;
    this.#closeGap(slot);
    if (this.#size === 0 && this.#items.length > SLOTS_MIN * 64) this.#resize(SLOTS_MIN);
    return item;
  }

  /** Returns a snapshot of the matching items, sorted by number. */
  values(isWanted: (item: T) => boolean = () => true): T[] {
    if (this.#size === 0) return [];
    const matches: { readonly number: number; readonly item: T }[] = [];
    for (let slot = 0; slot < this.#items.length; slot += 1) {
      const item = this.#items[slot];
      if (item !== undefined && isWanted(item)) matches.push({ number: this.#numbers[slot] ?? 0, item });
    }
    return matches.sort((a, b) => a.number - b.number).map(({ item }) => item);
  }

  clear(): void {
    this.#size = 0;
    this.#resize(SLOTS_MIN);
  }

  /** Returns the slot that holds the number, or the free slot where it would go. */
  #slotOf(number: number): number {
    const mask = this.#items.length - 1;
    let slot = homeOf(number, mask);
    while (this.#items[slot] !== undefined && this.#numbers[slot] !== number) slot = (slot + 1) & mask;
    return slot;
  }

  /** Closes the gap after a deletion by shifting back the entries that probing would otherwise miss. */
  #closeGap(freedSlot: number): void {
    const items = this.#items;
    const numbers = this.#numbers;
    const mask = items.length - 1;
    let gap = freedSlot;
    for (let slot = (gap + 1) & mask; items[slot] !== undefined; slot = (slot + 1) & mask) {
      const home = homeOf(numbers[slot] ?? 0, mask);
      // An entry stays if its home slot lies after the gap. `& mask` makes both distances wrap around the table.
      if (((slot - home) & mask) < ((slot - gap) & mask)) continue;
      items[gap] = items[slot];
      numbers[gap] = numbers[slot] ?? 0;
      gap = slot;
    }
    items[gap] = undefined;
  }

  #resize(slots: number): void {
    const items = this.#items;
    const numbers = this.#numbers;
    this.#items = emptySlots(slots);
    this.#numbers = new Float64Array(slots);
    for (const [slot, item] of items.entries()) {
      // `clear` sets the size to 0 first, so that nothing is copied.
      if (item === undefined || this.#size === 0) continue;
      const target = this.#slotOf(numbers[slot] ?? 0);
      this.#numbers[target] = numbers[slot] ?? 0;
      this.#items[target] = item;
    }
  }
}

/** Returns the first slot to probe. The product's low 12 bits are dropped, because they are poorly mixed. */
function homeOf(number: number, mask: number): number {
  return (Math.imul(number, SPREAD) >>> 12) & mask;
}

function emptySlots<T>(count: number): (T | undefined)[] {
  return Array.from({ length: count }, () => undefined);
}
