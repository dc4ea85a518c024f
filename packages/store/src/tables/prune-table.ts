// Pruning frees the space of deleted keys when the disk has no space for a merge of all tables (W15). An entry is
// "hidden" if a newer table has the same key. A pass replaces one table at a time by a copy without its hidden entries.

import { nextTurn } from "@raftkv/base/timers";
import type { FileSystem } from "../disk/file-system.js";
import { TableCursor } from "./cursor.js";
import { tablePath } from "./manifest.js";
import { ALL } from "./merge-tables.js";
import { MergedCursor } from "./merged-cursor.js";
import type { Table } from "./table.js";
import { TableWriter } from "./table-writer.js";
import type { TableSize } from "./table-writer.js";

const ENTRIES_PER_TURN = 2_048;
/** A pass reads all tables, so it runs only if it is expected to increase the free space by this fraction. */
const WORTHWHILE_PART = 1 / 8;
/** A copy's Bloom filter takes less than this for each entry. */
const FILTER_BYTES = 2;

interface Pruning {
  readonly table: Table;
  /** The tables whose entries take precedence, newest first. */
  readonly newer: readonly Table[];
  /** True if no older table has any of this one's keys, so that its removals can be dropped. */
  readonly hidesNothing: boolean;
  readonly bytesMax: number;
  readonly isStopped: () => boolean;
}

/**
 * Counts the table's entries that are not hidden, and adds them to `writer` if there is one. Returns null if they
 * exceed `bytesMax`, or if the pruning was stopped. Of several cursors at one key, the merge shows the one with the
 * lowest `rank`. This table has the highest, so its cursor is current only at keys that no newer table has.
 */
async function countSurvivors(pruning: Pruning, writer: TableWriter | null): Promise<number | null> {
  const { bytesMax, hidesNothing, isStopped, newer, table } = pruning;
  const tableCursor = new TableCursor(table, ALL, { rank: newer.length, isLong: true });
  const span = { ...ALL, from: await firstKeyOf(table) };
  const newerCursors = newer.map((other, rank) => new TableCursor(other, span, { rank, isLong: true }));
  const merged = new MergedCursor([...newerCursors, tableCursor], false);
  let survivors = 0;
  let bytes = 0;
  for (let entries = 1; bytes <= bytesMax && !isStopped(); entries++) {
    if (!merged.isLoaded) await merged.load();
    if (!tableCursor.isAtEntry) return survivors;
    const isHidden = merged.current !== tableCursor;
    const isNeedlessRemoval = hidesNothing && tableCursor.offsets.isRemoval;
    if (!isHidden && !isNeedlessRemoval) {
      writer?.add(tableCursor.bytes, tableCursor.from, tableCursor.offsets);
      survivors += 1;
      bytes += tableCursor.offsets.to - tableCursor.from + FILTER_BYTES;
    }
    merged.advance();
    if (writer?.isFull === true) await writer.writeOut();
    if (entries % ENTRIES_PER_TURN === 0) await nextTurn();
  }
  return null;
}

async function firstKeyOf(table: Table): Promise<Buffer> {
  const cursor = new TableCursor(table, ALL, { rank: 0, isLong: false });
  await cursor.load();
  return cursor.isAtEntry
    ? Buffer.from(cursor.bytes.subarray(cursor.offsets.keyFrom, cursor.offsets.keyTo))
    : ALL.from;
}

/** What the pruner needs from `SortedTables`. */
interface PrunerHost {
  readonly fileSystem: FileSystem;
  readonly location: string;
  readonly takeNumber: () => number;
  readonly replace: (table: Table, by: TableSize & { readonly number: number }) => Promise<void>;
  readonly isStopped: () => boolean;
}

/** Decides when a pass is worthwhile, and runs it. */
export class Pruner {
  /** Estimates the entries that deletions and removals have hidden since the last complete pass. */
  hidden = 0;
  readonly #host: PrunerHost;
  /**
   * The hidden entries that the last pass left for lack of space, and the free space at that time. They count towards
   * another pass only once the free space has grown.
   */
  #leftover = { hidden: 0, freeBytes: 0 };

  constructor(host: PrunerHost) {
    this.#host = host;
  }

  /** If a pass is due, prunes the tables, oldest first, and returns true. No merge may run meanwhile. */
  async pass(tables: readonly Table[]): Promise<boolean> {
    const { fileSystem, isStopped, location } = this.#host;
    if (this.hidden === 0 || isStopped()) return false;
    const freeBytes = await fileSystem.freeBytes(location);
    if (!this.#isWorthwhile(tables, freeBytes)) return false;
    // `this.hidden` may grow during the pass, which answers only for this many entries.
    const { hidden } = this;
    // A pruned table shares no key with newer ones. So a table hides nothing if all older ones could be pruned.
    let hidesNothing = true;
    for (const [at, table] of [...tables.entries()].reverse()) {
      // Like a merge, a copy may use only half of the free space (W12).
      const bytesMax = (await fileSystem.freeBytes(location)) / 2;
      if (isStopped()) break;
      const pruning: Pruning = { table, newer: tables.slice(0, at), hidesNothing, bytesMax, isStopped };
      if (!(await this.#prune(pruning))) hidesNothing = false;
    }
    if (hidesNothing) this.hidden -= hidden;
    this.#leftover = { hidden: hidesNothing ? 0 : hidden, freeBytes };
    return true;
  }

  #isWorthwhile(tables: readonly Table[], freeBytes: number): boolean {
    const bytes = tables.reduce((sum, { size }) => sum + size.bytes, 0);
    const entries = tables.reduce((sum, { size }) => sum + size.entries, 0);
    const canMergeAll = 2 * bytes <= freeBytes;
    if (canMergeAll) return false;
    const hasMoreSpace = freeBytes > (1 + WORTHWHILE_PART) * this.#leftover.freeBytes;
    const prunableEntries = hasMoreSpace ? this.hidden : this.hidden - this.#leftover.hidden;
    // The hidden entries are assumed to be of average size.
    const prunableBytes = (prunableEntries * bytes) / entries;
    return prunableBytes > WORTHWHILE_PART * freeBytes;
  }

  /** Replaces a table by a copy of its survivors (W15). Returns false if there is no space for those. */
  async #prune(pruning: Pruning): Promise<boolean> {
    const { fileSystem, location, replace, takeNumber } = this.#host;
    // A dry run comes first. No copy is written if it would not fit, or would drop nothing.
    const survivors = await countSurvivors(pruning, null);
    if (survivors === null) return false;
    if (survivors === pruning.table.size.entries) return true;
    const number = takeNumber();
    const path = tablePath(location, number);
    let writer: TableWriter | null = null;
    let size: TableSize | null = null;
    try {
      writer = await TableWriter.create(fileSystem, path, Math.max(1, survivors));
      const isCopied = (await countSurvivors(pruning, writer)) !== null;
      if (isCopied) size = await writer.finish();
    } catch (error) {
      // The collector and checkpoints use the same free space, and nothing refers to the copy yet.
      if (!["ENOSPC", "EDQUOT"].includes((error as NodeJS.ErrnoException).code ?? "")) throw error;
    } finally {
      await writer?.close();
    }
    if (size === null) {
      await fileSystem.remove(path);
      return false;
    }
    await replace(pruning.table, { number, ...size });
    return true;
  }
}
