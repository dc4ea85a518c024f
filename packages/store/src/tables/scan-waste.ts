import type { Span } from "./cursor.js";
import type { EntryFiller, Filling } from "./merge-tables.js";
import type { TableSize } from "./table-writer.js";

/** The default of `scanStepsPerEntry`. */
export const SCAN_STEPS_PER_ENTRY = 3;
/** Fewer wasted steps are never worth a merge, however small the tables are. */
const STEPS_MIN = 100_000;

/**
 * Counts the work that scans would not have if all tables were one, with the values in it: outdated entries that they pass, and values that
 * they look up. That merge comes once the scans have wasted about as much time as it takes. So it at most doubles their cost, and a store that
 * nobody scans never pays for it, as with LevelDB's compaction after seeks.
 */
export class ScanWaste {
  readonly #stepsPerEntry: number;
  #steps = 0;
  /** Covers the keys whose values were looked up. */
  #filling: Omit<Filling, "bytesMax"> | null = null;

  constructor(stepsPerEntry = SCAN_STEPS_PER_ENTRY) {
    this.#stepsPerEntry = stepsPerEntry;
  }

  passed(entries: number): void {
    this.#steps += entries;
  }

  lookedUp(values: number, { from, to }: Pick<Span, "from" | "to">, filler: EntryFiller): void {
    this.#steps += values;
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

  /** Begins the count anew, for a merge of all tables. Returns the keys that are to get their values in it, if any. */
  take(): Omit<Filling, "bytesMax"> | null {
    const filling = this.#filling;
    this.#steps = 0;
    this.#filling = null;
    return filling;
  }
}
