import type { LogIndex } from "../core/types.js";
import { partitionPoint } from "../core/search.js";

/** The initial distance between marks (see `Positions`). A read skips at most about this much to reach an entry. */
const STRIDE_BYTES_MIN = 64 * 1024;
const MARKS_MAX = 16_384;

/** Locates record number `record`, counted from 0, in the batch at `offset` of `segment`. */
export interface RecordLocation {
  readonly segment: number;
  readonly offset: number;
  readonly record: number;
}

/** The entries from `index` on are stored in this record and the following ones. */
export interface Mark extends RecordLocation {
  readonly index: LogIndex;
  /** Set where entries were overwritten or the log restarted. A scan must jump to this mark to skip stale entries. */
  readonly boundary: boolean;
}

/**
 * A sparse index from one group's entries to their location on disk. There is a mark every 64 KiB, and reads scan
 * forward from the nearest mark. Above 16,384 marks, the spacing is doubled to bound the memory.
 *
 * The files are append-only, so an overwritten entry stays on disk and its replacement comes later. Each overwrite adds
 * a *boundary* mark at the replacement. A scan jumps to that mark, and so never returns the overwritten entry. Boundary
 * marks are exempt from thinning. They stay few, because each leader change adds at most one.
 */
export class Positions {
  #marks: Mark[] = [];
  #strideBytes = STRIDE_BYTES_MIN;

  /** The segment of the first mark, which is at or shortly before the first entry. Null if the log is empty. */
  get firstSegment(): number | null {
    return this.#marks[0]?.segment ?? null;
  }

  /** Returns the entry index of the first mark within `bytesMax` of the end of the log, or null. */
  firstWithin(bytesMax: number, bytesToEnd: (mark: RecordLocation) => number): LogIndex | null {
    const low = partitionPoint(this.#marks.length, (at) => bytesToEnd(this.#marks[at] as Mark) > bytesMax);
    return this.#marks[low]?.index ?? null;
  }

  /** Records that entries from `first` on were written at `location`. `lastIndex` is the previous last index. */
  note(first: LogIndex, lastIndex: LogIndex, location: RecordLocation): void {
    const boundary = first <= lastIndex || this.#marks.length === 0;
    this.truncate(first);
    const last = this.#marks.at(-1);
    if (!boundary && last !== undefined && this.#isNear(last, location)) return;
    const { segment, offset, record } = location;
    this.#marks.push({ index: first, segment, offset, record, boundary });
    if (this.#marks.length > MARKS_MAX) this.#thin();
  }

  truncate(from: LogIndex): void {
    while ((this.#marks.at(-1)?.index ?? 0) >= from) this.#marks.pop();
  }

  /** Drops the marks that are needed only for entries at or below `index`. */
  dropThrough(index: LogIndex): void {
    let dropCount = 0;
    while ((this.#marks[dropCount + 1]?.index ?? Infinity) <= index + 1) dropCount += 1;
    this.#marks.splice(0, dropCount);
  }

  clear(): void {
    this.#marks = [];
    this.#strideBytes = STRIDE_BYTES_MIN;
  }

  /** Returns the marks needed to read the entries [from, to). The first mark is at or below `from`. */
  covering(from: LogIndex, to: LogIndex): Mark[] {
    const low = partitionPoint(this.#marks.length - 1, (at) => (this.#marks[at + 1] as Mark).index <= from);
    let end = low;
    while ((this.#marks[end]?.index ?? Infinity) < to) end += 1;
    return this.#marks.slice(low, end);
  }

  #isNear(previous: RecordLocation, location: RecordLocation): boolean {
    return previous.segment === location.segment && location.offset - previous.offset < this.#strideBytes;
  }

  /**
   * Doubles the spacing and drops the marks that are now too close together. Marks are dropped by distance so that the
   * spacing stays even. Repeatedly dropping every other mark would leave the oldest marks hundreds of MiB apart, which
   * would make reading old entries for a lagging follower very slow.
   */
  #thin(): void {
    this.#strideBytes *= 2;
    const survivors: Mark[] = [];
    for (const mark of this.#marks) {
      const previous = survivors.at(-1);
      if (mark.boundary || previous === undefined || !this.#isNear(previous, mark)) survivors.push(mark);
    }
    // The loop keeps at least one mark per segment, so a log with very many segments can still have too many marks. In
    // that case, every other mark is dropped as well.
    const isFewEnough = survivors.length <= MARKS_MAX / 2;
    this.#marks = isFewEnough ? survivors : survivors.filter((mark, at) => mark.boundary || at % 2 === 0);
  }
}
