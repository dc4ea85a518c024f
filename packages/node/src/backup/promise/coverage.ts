/**
 * Tracks which log indexes a backup's log objects cover, as runs without a gap. Objects may be added in any order.
 * Adjacent ones are merged at once, so a month of objects needs little memory.
 */
export class Coverage {
  /** Maps a run's first index to its last. `#firstOf` is the reverse. */
  readonly #lastOf = new Map<number, number>();
  readonly #firstOf = new Map<number, number>();

  /** Adds the entries [first, last]. Adjacent objects share an index, as each repeats its predecessor's last (B2). */
  add(first: number, last: number): void {
    const from = this.#firstOf.get(first) ?? first;
    const to = this.#lastOf.get(last) ?? last;
    this.#firstOf.delete(first);
    this.#lastOf.delete(last);
    this.#lastOf.set(from, Math.max(to, this.#lastOf.get(from) ?? to));
    this.#firstOf.set(to, Math.min(from, this.#firstOf.get(to) ?? from));
  }

  /** Returns the lowest index of a snapshot from which a replay reaches `index`. */
  startFor(index: number): number {
    let start = index;
    for (const first of Float64Array.from(this.#lastOf.keys()).sort().reverse())
      if (first <= start && (this.#lastOf.get(first) ?? 0) >= start) start = first - 1;
    return start;
  }
}
