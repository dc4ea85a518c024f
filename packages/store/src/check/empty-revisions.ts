import { partitionPoint } from "raft-ts/internal/search";

/** An inclusive range of revisions. */
export type RevisionSpan = readonly [first: number, last: number];

/**
 * The revisions that have no change. They arise when a write changes no key but uses a revision, or when the revision
 * is raised by more than one. Every other revision above the compaction floor has at least one change (S13).
 */
export class EmptyRevisions {
  /** The spans are in ascending order and are never adjacent. */
  readonly #spans: RevisionSpan[];
  /** The revision to which the store was last raised since it opened, or 0. */
  raisedTo = 0;

  constructor(spans: readonly RevisionSpan[] = []) {
    this.#spans = [...spans];
  }

  /** Adds a range above all earlier ones. Does nothing if `last < first`. */
  add(first: number, last: number): void {
    if (last < first) return;
    const before = this.#spans.at(-1);
    if (before?.[1] === first - 1) this.#spans[this.#spans.length - 1] = [before[0], last];
    else this.#spans.push([first, last]);
  }

  /** Returns the first non-empty revision at or above `revision`. */
  skip(revision: number): number {
    const spans = this.#spans;
    const span = spans[partitionPoint(spans.length, (at) => (spans[at] as RevisionSpan)[1] < revision)];
    return span !== undefined && span[0] <= revision ? span[1] + 1 : revision;
  }

  /**
   * Returns the spans that end at or above `floor`, for a checkpoint. Older spans are left out of the result, but they
   * stay in memory because reads in progress may need them.
   */
  ofCheckpoint(floor: number): { readonly emptyRevisions?: readonly RevisionSpan[] } {
    const emptyRevisions = this.#spans.filter(([, last]) => last >= floor);
    return emptyRevisions.length === 0 ? {} : { emptyRevisions };
  }
}
