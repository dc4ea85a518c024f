import type { LatestOptions, LatestRecords } from "../disk/database.js";
import { MemoryCursor, TableCursor } from "./cursor.js";
import type { EntryCursor, Span } from "./cursor.js";
import { GapFinder } from "./gaps/gap-finder.js";
import type { Gaps } from "./gaps/gaps.js";
import type { EntryView } from "./entries.js";
import { MergedCursor } from "./merged-cursor.js";
import type { EntryFiller } from "./merge-tables.js";
import type { ScanWaste } from "./scan-waste.js";
import type { Table } from "./table.js";
import { asError } from "../bytes/errors.js";

/** The write buffers and tables at one point in time, each newest first. */
export interface TablesView {
  readonly memory: readonly EntryView[];
  readonly tables: readonly Table[];
  readonly gaps: Gaps;
}

/**
 * Scans a `TablesView`, including removals. With `options.liveAt`, it jumps over the known gaps (key ranges with only
 * deleted keys), and records the new gaps that it finds (S21).
 */
export class TableScan extends MergedCursor implements LatestRecords {
  readonly #span: Span;
  readonly #waste: ScanWaste;
  readonly #close: () => Promise<void>;
  readonly #finder: GapFinder | null;
  #isClosed = false;
  #failure: Error | null = null;

  /** Each cursor's rank is its position, newest first. Of several entries for one key, the lowest rank wins. */
  constructor(view: TablesView, options: LatestOptions, waste: ScanWaste, close: () => Promise<void>) {
    const { gte: from, lt: to, isLong, reverse } = options;
    const span: Span = { from, to, reverse };
    const inMemory = view.memory.map((entries, i): EntryCursor => new MemoryCursor(entries, span, i));
    const onDisk = view.tables.map(
      (table, i): EntryCursor => new TableCursor(table, span, { rank: inMemory.length + i, isLong }),
    );
    super([...inMemory, ...onDisk], reverse);
    this.#span = span;
    this.#waste = waste;
    this.#close = close;
    this.#finder = options.liveAt === undefined ? null : new GapFinder(view.gaps, span, options.liveAt);
    const rest = this.#finder?.begin() ?? null;
    if (rest !== null) this.seek(rest);
  }

  override advance(): void {
    super.advance();
    this.#passGaps();
  }

  /** If the current entry lies in a known gap, the finder returns the `rest` of the span, and the scan jumps there. */
  #passGaps(): void {
    while (this.#finder !== null && this.isLoaded) {
      const rest = this.#finder.visit(this.current);
      if (rest === null) return;
      this.seek(rest);
    }
  }

  /** Counts values that had to be fetched from outside the tables. With `filler`, a later merge can copy them in. */
  lookedUp(values: number, filler: EntryFiller): void {
    this.#waste.lookedUp(values, this.#span, filler);
  }

  /**
   * Stays false after a failed read, so that the caller calls `load`, which then throws again. The read is not retried,
   * because the cursors have already moved past the failed blocks and would silently skip their data (S10).
   */
  override get isLoaded(): boolean {
    return this.#failure === null && super.isLoaded;
  }

  override async load(): Promise<void> {
    if (this.#failure !== null) throw this.#failure;
    try {
      while (!this.isLoaded) {
        await super.load();
        this.#passGaps();
      }
    } catch (error) {
      this.#failure = asError(error);
      throw this.#failure;
    }
  }

  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    if (this.isLoaded) this.#finder?.end(this.current);
    this.#waste.passed(this.shadowed);
    await this.#close();
  }
}
