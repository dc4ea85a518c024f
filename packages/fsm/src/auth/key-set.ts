import type { KeyRange } from "@raftkv/protocol/model";
import { compareBytes } from "@raftkv/base";

/** A union of key ranges. Adjacent ranges are merged, so several permissions together can cover one request. */
export class KeySet {
  /** Sorted, disjoint and never adjacent. */
  readonly #ranges: { start: Uint8Array; end: Uint8Array | null }[] = [];

  constructor(ranges: readonly KeyRange[]) {
    for (const { start, end } of ranges.toSorted((a, b) => compareBytes(a.start, b.start))) {
      const last = this.#ranges.at(-1);
      if (last === undefined || (last.end !== null && compareBytes(last.end, start) < 0))
        this.#ranges.push({ start, end });
      else if (!reaches(last.end, end)) last.end = end;
    }
  }

  /** Whether the set contains the key in source[from, to). */
  has(source: Uint8Array, from = 0, to = source.length): boolean {
    const range = this.#rangeAtOrBefore(source, from, to);
    return range !== undefined && (range.end === null || compareWith(source, from, to, range.end) < 0);
  }

  /** Whether the set contains a whole range. An empty range counts only if its start key is in the set. */
  covers({ start, end }: KeyRange): boolean {
    return this.has(start) && reaches(this.#rangeAtOrBefore(start, 0, start.length)?.end ?? null, end);
  }

  /** Returns the first stretch of a range that is in the set, or null if there is none. */
  firstPartOf({ start, end }: KeyRange): KeyRange | null {
    const setRange = this.#ranges.find((range) => range.end === null || compareBytes(range.end, start) > 0);
    if (setRange === undefined) return null;
    const from = compareBytes(setRange.start, start) > 0 ? setRange.start : start;
    if (end !== null && compareBytes(from, end) >= 0) return null;
    return { start: from, end: reaches(setRange.end, end) ? end : setRange.end };
  }

  /** Returns the last range that starts at or before the key. */
  #rangeAtOrBefore(source: Uint8Array, from: number, to: number): KeyRange | undefined {
    let low = 0;
    let high = this.#ranges.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (compareWith(source, from, to, (this.#ranges[middle] as KeyRange).start) < 0) high = middle;
      else low = middle + 1;
    }
    return low === 0 ? undefined : this.#ranges[low - 1];
  }
}

/** Returns whether `end >= other`, where null is unbounded. */
function reaches(end: Uint8Array | null, other: Uint8Array | null): boolean {
  return end === null || (other !== null && compareBytes(end, other) >= 0);
}

/** Like `compareBytes`, but avoids allocating a view of the first key. */
function compareWith(source: Uint8Array, from: number, to: number, other: Uint8Array): number {
  const shared = Math.min(to - from, other.length);
  for (let at = 0; at < shared; at++) {
    const difference = (source[from + at] ?? 0) - (other[at] ?? 0);
    if (difference !== 0) return difference;
  }
  return to - from - other.length;
}
