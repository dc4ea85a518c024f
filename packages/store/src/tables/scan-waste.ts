import { simulator, tunable } from "@raftkv/base";
import type { Span } from "./cursor.js";
import type { EntryFiller, Filling } from "./merge-tables.js";
import type { TableSize } from "./table-writer.js";

export const SCAN_STEPS_PER_ENTRY = 3;
/** Even a cached value costs as much to look up as this many outdated entries cost to skip. */
const STEPS_PER_VALUE = 3;
/** A merge is never triggered by fewer wasted steps than this, however small the tables are. */
const STEPS_MIN = tunable(100_000, [20]);

/**
 * Counts the scan work that merging all tables would save. Each outdated entry that a scan skips is one wasted step,
 * and each value that a scan must fetch because the table entry lacks it is three.
 *
 * A merge starts once scans have wasted about as much time as the merge would take. These merges thus never cost more
 * than the scans did, and a store without scans never runs them. LevelDB's seek compaction is similar.
 */
export class ScanWaste {
  readonly #stepsPerEntry: number;
  #steps = 0;
  /** The key range that covers all scans that fetched values from LevelDB, and the filler that can inline them. */
  #filling: Omit<Filling, "bytesMax"> | null = null;

  constructor(stepsPerEntry = SCAN_STEPS_PER_ENTRY) {
    this.#stepsPerEntry = stepsPerEntry;
  }

  passed(entries: number): void {
    this.#steps += entries;
  }

  lookedUp(values: number, { from, to }: Pick<Span, "from" | "to">, filler: EntryFiller): void {
    this.#steps += STEPS_PER_VALUE * values;
    const before = this.#filling ?? { from, to };
    this.#filling = {
      from: from.compare(before.from) < 0 ? from : before.from,
      to: to.compare(before.to) > 0 ? to : before.to,
      filler,
    };
  }

  isWorthMerging(tables: readonly TableSize[]): boolean {
    if (this.#steps < STEPS_MIN || tables.length < (this.#filling === null ? 2 : 1)) return false;
    return this.#steps >= this.#stepsPerEntry * tables.reduce((sum, size) => sum + size.entries, 0);
  }

  /** Resets the count for a full merge. Returns the key range whose values the merge should inline, if any. */
  take(): Omit<Filling, "bytesMax"> | null {
    simulator?.mark("wasteful scans cause a merge of tables");
    const filling = this.#filling;
    this.#steps = 0;
    this.#filling = null;
    return filling;
  }
}
