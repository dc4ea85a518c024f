import type { Span } from "../cursor.js";
import { deletedAt, nameOf } from "./gaps.js";
import type { Gaps, TableEntry } from "./gaps.js";

/** A jump over fewer keys than this saves nothing. */
const GAP_KEYS_MIN = 64;
/** A scan looks for a gap once in this many deleted keys, so that scattered deletions cost no search. */
const KEYS_PER_LOOK = 8;

/** Watches the entries of one scan. It tells the scan where to jump, and notes the gaps that the scan has crossed (S21). */
export class GapFinder {
  readonly #gaps: Gaps;
  readonly #span: Span;
  readonly #liveAt: number;
  /** True until the scan has met a live key. */
  #isAtStart = true;
  /** These fields describe the deleted keys since the last live one. */
  #start: string | null = null;
  #keys = 0;
  #revision = 0;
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

  /** Takes the next entry, or null at the end. Returns the rest of the span if the scan should jump, and otherwise null. */
  visit(entry: TableEntry | null): Span | null {
    const revision = entry === null ? -1 : deletedAt(entry);
    if (entry === null || revision < 0) {
      this.end(entry);
      return null;
    }
    this.#revision = Math.max(this.#revision, revision);
    this.#keys += 1;
    return this.#keys % KEYS_PER_LOOK === 0 ? this.#jump(this.#pointBefore(entry)) : null;
  }

  /** Notes the deleted keys that the scan has passed just before `entry`. */
  end(entry: TableEntry | null): void {
    if (this.#start !== null && this.#keys >= (this.#hasJumped ? 1 : GAP_KEYS_MIN)) {
      const { from, reverse, to } = this.#span;
      const end = entry === null ? (reverse ? from : to).toString("latin1") : this.#pointBefore(entry);
      const [low, high] = reverse ? [end, this.#start] : [this.#start, end];
      this.#gaps.add({ from: low, to: high, revision: this.#revision, keys: this.#keys });
    }
    this.#isAtStart = false;
    this.#start = null;
    this.#keys = 0;
    this.#revision = 0;
    this.#hasJumped = false;
  }

  #jump(point: string): Span | null {
    this.#start ??= this.#isAtStart ? this.#spanStart() : point;
    const { from, reverse, to } = this.#span;
    const gap = this.#gaps.ahead(point, reverse);
    if (gap === null || gap.revision > this.#liveAt) return null;
    this.#revision = Math.max(this.#revision, gap.revision);
    this.#hasJumped = true;
    const end = Buffer.from(reverse ? gap.from : gap.to, "latin1");
    return reverse ? { from, to: end, reverse } : { from: end, to, reverse };
  }

  #spanStart(): string {
    const { from, reverse, to } = this.#span;
    return (reverse ? to : from).toString("latin1");
  }

  /** Returns the bound between the keys that the scan has passed and this entry. */
  #pointBefore(entry: TableEntry): string {
    return this.#span.reverse ? `${nameOf(entry)}\0` : nameOf(entry);
  }
}
