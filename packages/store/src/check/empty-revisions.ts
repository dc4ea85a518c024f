/** Revisions from the first to the last, both included. */
export type RevisionSpan = readonly [first: number, last: number];

/**
 * The revisions that have no change: those of a direct write that changed no key, and those that were skipped
 * when the revision was raised. Every other revision above the floor has at least one (S13).
 */
export class EmptyRevisions {
  /** Ascending, and no two of them touch. */
  readonly #spans: RevisionSpan[];

  constructor(spans: readonly RevisionSpan[] = []) {
    this.#spans = [...spans];
  }

  /** Adds revisions above all that were added before; none if `last` is below `first`. */
  add(first: number, last: number): void {
    if (last < first) return;
    const before = this.#spans.at(-1);
    if (before?.[1] === first - 1) this.#spans[this.#spans.length - 1] = [before[0], last];
    else this.#spans.push([first, last]);
  }

  /** The revision that was added last gets a change after all. */
  dropLast(): void {
    const [first, last] = this.#spans.pop() ?? [0, 0];
    this.add(first, last - 1);
  }

  /** Returns the first revision from `revision` on that is not empty. */
  skip(revision: number): number {
    const spans = this.#spans;
    let [low, high] = [0, spans.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((spans[middle] as RevisionSpan)[1] < revision) low = middle + 1;
      else high = middle;
    }
    const span = spans[low];
    return span !== undefined && span[0] <= revision ? span[1] + 1 : revision;
  }

  /** Returns the field of a checkpoint with this floor. Memory keeps the older spans for reads that are running. */
  ofCheckpoint(floor: number): { readonly emptyRevisions?: readonly RevisionSpan[] } {
    const emptyRevisions = this.#spans.filter(([, last]) => last >= floor);
    return emptyRevisions.length === 0 ? {} : { emptyRevisions };
  }
}
