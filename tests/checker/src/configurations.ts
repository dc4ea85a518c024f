/**
 * Remembers the configurations that the linearizability search has visited, so that none is explored twice. The search
 * builds an order by placing one operation after another. An operation is either completed or open, which means that
 * its outcome is unknown. Open operations that have the same effect form a class.
 *
 * A configuration has three parts: the set of completed operations placed so far, the resulting state, and the number
 * of placed open operations in each class.
 *
 * Placing an open operation is optional, so a configuration with more of them left can do everything that one with
 * fewer can. A configuration is therefore skipped if a visited one differs only in having used fewer open operations.
 */
export class Configurations {
  /** For each set of placed operations and state (see `#key`), the `used` counts with which it was visited. */
  readonly #visited = new Map<string, Uint32Array[]>();
  /** A bit set of the completed operations that are placed now. */
  readonly #placedBits: Uint32Array;
  #size = 0;

  constructor(operations: number) {
    this.#placedBits = new Uint32Array((operations >>> 5) + 1);
  }

  get size(): number {
    return this.#size;
  }

  place(operation: number): void {
    this.#placedBits[operation >>> 5] =
      (this.#placedBits[operation >>> 5] as number) | (1 << (operation & 31));
  }

  /** Undoes `place`. */
  displace(operation: number): void {
    this.#placedBits[operation >>> 5] =
      (this.#placedBits[operation >>> 5] as number) & ~(1 << (operation & 31));
  }

  /**
   * Records the current configuration, and returns true if it is new. `first` is the first unplaced operation, and
   * `last` is the highest index of a placed operation, or -1. `used` counts the placed open operations of each class.
   * The `used` array is retained, so the caller must not modify it afterwards.
   */
  enter(first: number, last: number, state: number, used: Uint32Array): boolean {
    const key = this.#key(first, last, state);
    const visitedCounts = this.#visited.get(key);
    if (visitedCounts === undefined) {
      this.#visited.set(key, [used]);
      this.#size += 1;
      return true;
    }
    for (const other of visitedCounts) if (isAtMost(other, used)) return false;
    const minimalCounts = visitedCounts.filter((other) => !isAtMost(used, other));
    minimalCounts.push(used);
    this.#size += minimalCounts.length - visitedCounts.length;
    this.#visited.set(key, minimalCounts);
    return true;
  }

  /** Encodes a configuration in full. A hash would be shorter, but a collision could cause a wrong verdict. */
  #key(first: number, last: number, state: number): string {
    let key = String.fromCharCode(first >>> 16, first & 0xffff, state >>> 16, state & 0xffff);
    for (let word = first >>> 5; word * 32 <= last; word += 1) {
      const bits = this.#placedBits[word] as number;
      key += String.fromCharCode(bits >>> 16, bits & 0xffff);
    }
    return key;
  }
}

function isAtMost(a: Uint32Array, b: Uint32Array): boolean {
  if (a === b) return true;
  for (let index = 0; index < a.length; index += 1)
    if ((a[index] as number) > (b[index] as number)) return false;
  return true;
}
