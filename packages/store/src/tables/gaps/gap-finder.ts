import { tunable } from "@raftkv/base";
import type { Span } from "../cursor.js";
import { deletedAt, nameOf } from "./gaps.js";
import type { Gaps, TableEntry } from "./gaps.js";

/** A jump over fewer keys than this saves nothing. */
const GAP_KEYS_MIN = tunable(64, [1, 2]);
/** A scan looks for a gap once in this many deleted keys, so that scattered deletions cost no search. */
const KEYS_PER_LOOK = tunable(8, [1, 2]);

/**
 * Uses and discovers gaps for one scan (S21). A gap is a key range in which the tables have only deleted keys. The scan
 * passes each entry to `visit`, which tells it to jump when it is inside a known gap. When a long run of deleted keys
 * ends, the run is recorded as a new gap.
 *
 * `liveAt` is the revision that the scan reads. A gap with a later deletion is not skipped, as that key may be visible.
 *
 * A *point* is a place between two keys, written as the higher of them in latin1. It bounds a half-open range in either
 * scan direction. The *rest* is the part of the span beyond a gap, to which the scan should jump.
 */
export class GapFinder {
  readonly #gaps: Gaps;
  readonly #span: Span;
  readonly #liveAt: number;
  /** True until the scan has met a live key. */
  #isAtStart = true;
  /** The point where the current run of deleted keys starts. It is null until the run's first `#jump`. */
  #runStart: string | null = null;
  /** The number of deleted keys visited in the run, their newest revision, and whether the run includes a known gap. */
  #runKeys = 0;
  #runRevision = 0;
  #hasJumped = false;

  constructor(gaps: Gaps, span: Span, liveAt: number) {
    this.#gaps = gaps;
    this.#span = span;
    this.#liveAt = liveAt;
  }

  /** Returns the rest of the span if the scan begins in a gap, and otherwise null. */
  begin(): Span | null {
    return this.#gaps.all.length === 0 ? null : this.#jump(this.#spanStart());
  }

  /**
   * Takes the next entry, or null at the end. Returns the rest of the span if the scan should jump, and otherwise null.
   * `deletedAt` is negative for a live key, which ends the run.
   */
  visit(entry: TableEntry | null): Span | null {
    const revision = entry === null ? -1 : deletedAt(entry);
    if (entry === null || revision < 0) {
      this.end(entry);
      return null;
    }
    this.#runRevision = Math.max(this.#runRevision, revision);
    this.#runKeys += 1;
    return this.#runKeys % KEYS_PER_LOOK === 0 ? this.#jump(this.#pointBefore(entry)) : null;
  }

  /** Ends the current run just before `entry`. Records it as a gap if it is long enough or extends a known gap. */
  end(entry: TableEntry | null): void {
    const keysMin = this.#hasJumped ? 1 : GAP_KEYS_MIN;
    if (this.#runStart !== null && this.#runKeys >= keysMin) {
      const runEnd = entry === null ? this.#spanEnd() : this.#pointBefore(entry);
      const from = this.#span.reverse ? runEnd : this.#runStart;
      const to = this.#span.reverse ? this.#runStart : runEnd;
      this.#gaps.add({ from, to, revision: this.#runRevision, keys: this.#runKeys });
    }
    this.#isAtStart = false;
    this.#runStart = null;
    this.#runKeys = 0;
    this.#runRevision = 0;
    this.#hasJumped = false;
  }

  /**
   * Returns the rest after the gap at `point`, or null if there is no gap to skip. The first call in a run also sets
   * the run's start. That is `point`, or the start of the span if the scan has met no live key yet.
   */
  #jump(point: string): Span | null {
    this.#runStart ??= this.#isAtStart ? this.#spanStart() : point;
    const { from, reverse, to } = this.#span;
    const gap = this.#gaps.ahead(point, reverse);
    if (gap === null || gap.revision > this.#liveAt) return null;
    this.#runRevision = Math.max(this.#runRevision, gap.revision);
    this.#hasJumped = true;
    const end = Buffer.from(reverse ? gap.from : gap.to, "latin1");
    return reverse ? { from, to: end, reverse } : { from: end, to, reverse };
  }

  #spanStart(): string {
    const { from, reverse, to } = this.#span;
    return (reverse ? to : from).toString("latin1");
  }

  #spanEnd(): string {
    const { from, reverse, to } = this.#span;
    return (reverse ? from : to).toString("latin1");
  }

  /** Returns the point between the passed keys and this entry. In reverse, that is just above the entry's key. */
  #pointBefore(entry: TableEntry): string {
    return this.#span.reverse ? `${nameOf(entry)}\0` : nameOf(entry);
  }
}
