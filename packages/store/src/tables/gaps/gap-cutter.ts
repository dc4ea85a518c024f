import type { EntryOffsets, EntrySource } from "../entries.js";
import type { TablesView } from "../table-scan.js";
import { Gaps, deletedAt, nameOf } from "./gaps.js";
import type { Gap } from "./gaps.js";

/** This key sorts after every stored key. */
const END = "\xff";

/**
 * Updates the gaps during a flush (S21). A gap is a key range in which the tables have only deleted keys, so that scans
 * can jump over it. This class wraps the flush's entries and passes them on unchanged. Each live key among them splits
 * the gap that contains it.
 */
export class GapCutter implements EntrySource {
  readonly countMax: number;
  deletions = 0;
  readonly #entries: EntrySource;
  readonly #view: TablesView;
  /** The old gaps that the entries have not passed yet, in reverse key order. */
  readonly #gapsAhead: Gap[];
  /** The gaps, and pieces of gaps, that the entries have passed and that remain valid. */
  readonly #gapsBehind = new Gaps();
  /**
   * The bound that `#containsBlock` last computed. A piece of a gap that ends before it contains no whole table block.
   */
  #blockEnd = "";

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
    const revision = deletedAt(this.#entries);
    if (revision >= 0) this.deletions += 1;
    if (this.#gapsAhead.length > 0) this.#cut(nameOf(this.#entries), revision);
    return true;
  }

  /**
   * Returns the gaps that are valid once the new table is live. `current` is the tables' present list. If that list was
   * replaced during the flush, no gap is kept.
   */
  remainderOf(current: Gaps): Gaps {
    for (const gap of this.#gapsAhead.splice(0).reverse()) this.#gapsBehind.add(gap);
    return current === this.#view.gaps ? this.#gapsBehind : new Gaps();
  }

  /** Applies one entry to the gap that contains its key, if any. `deletionRevision` is -1 for a live key. */
  #cut(key: string, deletionRevision: number): void {
    const ahead = this.#gapsAhead;
    let gap = ahead.at(-1);
    for (; gap !== undefined && gap.to <= key; gap = ahead.at(-1)) this.#gapsBehind.add(ahead.pop() as Gap);
    if (gap === undefined || key < gap.from) return;
    ahead.pop();
    const { from, revision, to } = gap;
    if (deletionRevision >= 0) {
      ahead.push({ from, to, revision: Math.max(revision, deletionRevision), keys: gap.keys + 1 });
      return;
    }
    // A live key splits the gap. The number of keys on each side is unknown, so each is estimated at half. If the lower
    // piece is dropped, the upper piece keeps the whole count.
    const keys = this.#containsBlock(from, key) ? gap.keys / 2 : 0;
    if (keys > 0) this.#gapsBehind.add({ from, to: key, revision, keys });
    if (`${key}\0` < to) ahead.push({ from: `${key}\0`, to, revision, keys: Math.max(1, gap.keys - keys) });
  }

  /**
   * Returns true if [from, to) contains a whole block of some table. Smaller pieces of a gap are dropped, because most
   * pieces between new keys are empty and would crowd out the useful gaps.
   */
  #containsBlock(from: string, to: string): boolean {
    if (to < this.#blockEnd) return false;
    const key = Buffer.from(from, "latin1");
    const ends = this.#view.tables.map((table) => table.blockEndAfter(key)?.toString("latin1") ?? END);
    this.#blockEnd = ends.reduce((first, end) => (end < first ? end : first), END);
    return to >= this.#blockEnd;
  }
}
