/** Joins log objects, in any order, into runs without a gap. Neighbours merge at once, so a month needs little memory. */
export class Coverage {
  readonly #lastOf = new Map<number, number>();
  readonly #firstOf = new Map<number, number>();

  /** An object usually repeats the last entry of the one before it (B2). */
  add(first: number, last: number): void {
    const [from, to] = [this.#firstOf.get(first) ?? first, this.#lastOf.get(last) ?? last];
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
