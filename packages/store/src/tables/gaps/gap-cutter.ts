import type { EntryOffsets, EntrySource } from "../entries.js";
import type { TablesView } from "../table-scan.js";
import { Gaps, deletedAt, nameOf } from "./gaps.js";
import type { Gap } from "./gaps.js";

/** This key sorts after every stored key. */
const END = "\xff";

/**
 * Updates the gaps during a flush (S21). A gap is a key range in which the tables have only deleted keys, so that scans
 * can jump over it. This class wraps the flush's entries and passes them on unchanged. An entry inside a gap changes
 * that gap: a deletion joins it, and a live key splits it into a lower and an upper piece.
 *
 * Entries and gaps are both in key order, so one pass is enough. Each gap moves from `#gapsAhead` to `#gapsBehind` as
 * the entries pass it. After the last entry, `remainderOf` returns the result.
 *
 * Keys are latin1 strings here, which sort as bytes do.
 */
export class GapCutter implements EntrySource {
  readonly countMax: number;
  deletions = 0;
  readonly #entries: EntrySource;
  readonly #view: TablesView;
  /** The gaps that the entries have not passed yet. This is a stack, with the lowest gap last. */
  readonly #gapsAhead: Gap[];
  /** The gaps, and pieces of gaps, that the entries have passed and that remain valid. */
  readonly #gapsBehind = new Gaps();
  /** The result of the last `#firstBlockEndAfter`. */
  #knownBlockEnd = "";

  constructor(entries: EntrySource, view: TablesView) {
    this.countMax = entries.countMax;
    this.#entries = entries;
    this.#view = view;
    this.#gapsAhead = view.gaps.all.toReversed();
  }

  get bytes(): Buffer {
    return this.#entries.bytes;
  }

  get from(): number {
    return this.#entries.from;
  }

  get offsets(): EntryOffsets {
    return this.#entries.offsets;
  }

  next(): boolean {
    if (!this.#entries.next()) return false;
    const deletionRevision = deletedAt(this.#entries);
    const isDeleted = deletionRevision >= 0;
    if (isDeleted) this.deletions += 1;
    if (this.#gapsAhead.length === 0) return true;

    const key = nameOf(this.#entries);
    const gap = this.#takeGapAround(key);
    if (gap === null) return true;
    if (isDeleted) this.#addDeletion(gap, deletionRevision);
    else this.#split(gap, key);
    return true;
  }

  /**
   * Returns the gaps that are valid once the new table is live. `current` is the tables' present list. They replace it
   * when a batch writes values, and then no gap is kept, because this class has not seen those keys.
   */
  remainderOf(current: Gaps): Gaps {
    for (const gap of this.#gapsAhead.splice(0).reverse()) this.#gapsBehind.add(gap);
    return current === this.#view.gaps ? this.#gapsBehind : new Gaps();
  }

  /** Passes the gaps that end at or before `key`. Then removes and returns the gap that contains it, if any. */
  #takeGapAround(key: string): Gap | null {
    const ahead = this.#gapsAhead;
    let gap = ahead.at(-1);
    while (gap !== undefined && gap.to <= key) {
      ahead.pop();
      this.#gapsBehind.add(gap);
      gap = ahead.at(-1);
    }
    if (gap === undefined || key < gap.from) return null;
    ahead.pop();
    return gap;
  }

  #addDeletion({ from, keys, revision, to }: Gap, deletionRevision: number): void {
    this.#gapsAhead.push({ from, to, revision: Math.max(revision, deletionRevision), keys: keys + 1 });
  }

  #split({ from, keys, revision, to }: Gap, liveKey: string): void {
    // The number of keys on each side is unknown, so each piece gets half. If the lower piece is dropped, the upper
    // piece keeps the whole count.
    const lowerKeys = this.#containsBlock(from, liveKey) ? keys / 2 : 0;
    if (lowerKeys > 0) this.#gapsBehind.add({ from, to: liveKey, revision, keys: lowerKeys });
    const nextKey = `${liveKey}\0`;
    if (nextKey < to)
      this.#gapsAhead.push({ from: nextKey, to, revision, keys: Math.max(1, keys - lowerKeys) });
  }

  /**
   * Returns true if [from, to) contains a whole block of some table. Smaller pieces of a gap are dropped, because most
   * pieces between new keys are empty and would crowd out the useful gaps.
   */
  #containsBlock(from: string, to: string): boolean {
    // `from` only grows from call to call, and so does the end of the first block after it. A range that stops short of
    // the known end therefore needs no search.
    if (to < this.#knownBlockEnd) return false;
    this.#knownBlockEnd = this.#firstBlockEndAfter(from);
    return to >= this.#knownBlockEnd;
  }

  /** Returns the lowest key at which a whole block after `from` ends in any table, or END if there is none. */
  #firstBlockEndAfter(from: string): string {
    const key = Buffer.from(from, "latin1");
    const ends = this.#view.tables.map((table) => table.blockEndAfter(key)?.toString("latin1") ?? END);
    return ends.reduce((first, end) => (end < first ? end : first), END);
  }
}
