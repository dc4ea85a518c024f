import { nextTurn } from "../bytes/turns.js";
import type { FileSystem } from "../disk/file-system.js";
import { TableCursor } from "./cursor.js";
import { tablePath } from "./manifest.js";
import { ALL } from "./merge-tables.js";
import { MergedCursor } from "./merged-cursor.js";
import type { Table } from "./table.js";
import { TableWriter } from "./table-writer.js";
import type { TableSize } from "./table-writer.js";

const ENTRIES_PER_TURN = 2_048;
/** A pass reads all tables, so it waits until it adds this part to the free space. */
const WORTHWHILE_PART = 1 / 8;
/** A copy's Bloom filter is sized for all of the table's entries, and takes less than this for each. */
const FILTER_BYTES = 2;

interface Pruning {
  readonly table: Table;
  /** The tables whose entries take precedence, newest first. */
  readonly newer: readonly Table[];
  readonly path: string;
  /** True if no older table has any of this one's keys, so that its removals can be dropped. */
  readonly hidesNothing: boolean;
  readonly bytesMax: number;
  readonly isStopped: () => boolean;
}

/**
 * Copies a table without the entries that newer ones hide. Unlike a merge, this needs room for only a part of one table
 * (W15). Returns null if the copy would exceed `bytesMax`. The caller must sync the directory.
 */
async function pruneTable(fileSystem: FileSystem, pruning: Pruning): Promise<TableSize | null> {
  const { bytesMax, hidesNothing, isStopped, newer, path, table } = pruning;
  const own = new TableCursor(table, ALL, { rank: newer.length, isLong: true });
  const span = { ...ALL, from: await firstKeyOf(table) };
  const cursors = newer.map((other, rank) => new TableCursor(other, span, { rank, isLong: true }));
  const merged = new MergedCursor([...cursors, own], false);
  const writer = await TableWriter.create(fileSystem, path, table.size.entries);
  try {
    for (let [entries, bytes] = [1, 0]; bytes <= bytesMax && !isStopped(); entries++) {
      if (!merged.isLoaded) await merged.load();
      if (!own.isAtEntry) return await writer.finish();
      if (merged.current === own && !(hidesNothing && own.offsets.isRemoval)) {
        writer.add(own.bytes, own.from, own.offsets);
        bytes += own.offsets.to - own.from;
      }
      merged.advance();
      if (writer.isFull) await writer.writeOut();
      if (entries % ENTRIES_PER_TURN === 0) await nextTurn();
    }
    return null;
  } finally {
    await writer.close();
  }
}

async function firstKeyOf(table: Table): Promise<Buffer> {
  const cursor = new TableCursor(table, ALL, { rank: 0, isLong: false });
  await cursor.load();
  return cursor.isAtEntry
    ? Buffer.from(cursor.bytes.subarray(cursor.offsets.keyFrom, cursor.offsets.keyTo))
    : ALL.from;
}

interface Pruned {
  readonly fileSystem: FileSystem;
  readonly location: string;
  readonly takeNumber: () => number;
  readonly replace: (table: Table, by: TableSize & { readonly number: number }) => Promise<void>;
  readonly isStopped: () => boolean;
}

/** Frees the space of deleted keys where the disk has no room for a merge of all tables, which would do so otherwise. */
export class Pruner {
  /** Estimates the entries that deletions and removals have hidden since the last pass. */
  hidden = 0;
  readonly #of: Pruned;

  constructor(of: Pruned) {
    this.#of = of;
  }

  /** Prunes the tables, oldest first, and returns true, if that is due. No merge may run meanwhile. */
  async pass(tables: readonly Table[]): Promise<boolean> {
    const { fileSystem, isStopped, location, replace, takeNumber } = this.#of;
    if (this.hidden === 0 || isStopped()) return false;
    const sum = (field: "bytes" | "entries"): number =>
      tables.reduce((all, { size }) => all + size[field], 0);
    const freeBytes = await fileSystem.freeBytes(location);
    const hiddenBytes = (this.hidden * sum("bytes")) / sum("entries");
    if (2 * sum("bytes") <= freeBytes || hiddenBytes < WORTHWHILE_PART * freeBytes) return false;
    this.hidden = 0;
    let hidesNothing = true;
    for (const [at, table] of [...tables.entries()].reverse()) {
      const bytesMax = (await fileSystem.freeBytes(location)) / 2 - FILTER_BYTES * table.size.entries;
      if (bytesMax <= 0 || isStopped()) break;
      const number = takeNumber();
      const path = tablePath(location, number);
      const size = await pruneTable(fileSystem, {
        table,
        newer: tables.slice(0, at),
        path,
        hidesNothing,
        bytesMax,
        isStopped,
      });
      if (size === null) hidesNothing = false;
      if (size === null || size.entries === table.size.entries) await fileSystem.remove(path);
      else await replace(table, { number, ...size });
    }
    return true;
  }
}
