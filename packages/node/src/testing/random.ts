/** A seeded random number generator (Marsaglia's xorshift32, with the seed mixed by a multiplication). */
export class Random {
  #state: number;

  constructor(seed: number) {
    this.#state = Math.imul(seed ^ 0x9e3779b9, 0x85ebca6b) >>> 0 || 1;
    for (let i = 0; i < 8; i += 1) this.next();
  }

  /** A whole number in [0, 2^32). */
  next(): number {
    let x = this.#state;
    x ^= x << 13;
    x ^= x >>> 17;
    x ^= x << 5;
    this.#state = x >>> 0;
    return this.#state;
  }

  /** A number in [0, 1). */
  fraction(): number {
    return this.next() / 2 ** 32;
  }

  /** A number in [from, to], in which each doubling is about equally likely. It needs no logarithm, whose last digit may vary. */
  magnitude(from: number, to: number): number {
    const doublings = Math.max(1, 32 - Math.clz32(Math.ceil(to / from) - 1));
    const low = from * (1 << this.below(doublings));
    return low + this.fraction() * (Math.min(2 * low, to) - low);
  }

  /** A whole number in [0, end). */
  below(end: number): number {
    return Math.floor((this.next() / 2 ** 32) * end);
  }

  /** A whole number in [from, to]. */
  between(from: number, to: number): number {
    return from + this.below(to - from + 1);
  }

  chance(probability: number): boolean {
    return this.next() / 2 ** 32 < probability;
  }

  /** @throws {RangeError} there is nothing to pick from. */
  pick<T>(items: readonly T[]): T {
    const found = items[this.below(items.length)];
    if (found === undefined) throw new RangeError("nothing to pick from");
    return found;
  }

  bytes(length: number): Buffer {
    return Buffer.from(Array.from({ length }, () => this.below(256)));
  }

  shuffled<T>(items: readonly T[]): T[] {
    const left = [...items];
    return items.map(() => left.splice(this.below(left.length), 1)[0] as T);
  }

  /** Returns an independent stream, so that draws in one part of a test do not shift those in another. */
  fork(): Random {
    return new Random(this.next());
  }
}
