import { tunable } from "@raftkv/base";
import { performance } from "@raftkv/base/timers";
import type { FileSystem } from "../disk/file-system.js";
import { TableCursor } from "./cursor.js";
import type { EntryCursor } from "./cursor.js";
import type { EntryOffsets } from "./entries.js";
import { compareKeys } from "./key-order.js";
import { MergedCursor } from "./merged-cursor.js";
import type { Table } from "./table.js";
import { TableWriter } from "./table-writer.js";
import type { TableSize } from "./table-writer.js";

/** Merging this many entries blocks the event loop for about a quarter of a millisecond (C5). */
const ENTRIES_PER_TURN = tunable(512, [8]);
/** A merge with an `EntryFiller` may wait for the disk at each entry, so it also yields once this time has passed. */
const TURN_MS = 1;
/** This key sorts after every stored key. */
const END = Buffer.from([0xff]);
export const ALL = { from: Buffer.alloc(0), to: END, reverse: false } as const;

/** Extends entries during a merge, for example by copying in values that were stored only in LevelDB. */
export interface EntryFiller {
  /** The entry that `fill` last produced is bytes[0, offsets.to). */
  readonly bytes: Buffer;
  readonly offsets: EntryOffsets;
  /** Produces an extended copy of the entry. Returns false if the entry should stay unchanged. */
  fill(bytes: Buffer, offsets: EntryOffsets): boolean;
}

/** Asks a merge to run `filler` on the keys in [from, to), until about `bytesMax` bytes have been added. */
export interface Filling {
  readonly from: Buffer;
  readonly to: Buffer;
  readonly filler: EntryFiller;
  readonly bytesMax: number;
}

export interface Merge {
  /** The tables to merge, newest first. */
  readonly tables: readonly Table[];
  readonly path: string;
  /** True if the merge includes the oldest table, so that removals can be dropped. */
  readonly isLast: boolean;
  readonly filling?: Filling | null;
  /** Awaited after each slice of work. Returning false aborts the merge. */
  readonly pause: () => Promise<boolean>;
}

/**
 * Merges tables into a new synced file, or returns null if aborted. The caller must sync the directory. If several
 * tables have a key, the lowest `rank` wins, which is the newest table. `isLong` makes a cursor read in large pieces.
 */
export async function mergeTables(fileSystem: FileSystem, merge: Merge): Promise<TableSize | null> {
  const { tables, path, isLast, filling = null, pause } = merge;
  const entriesMax = tables.reduce((sum, { size }) => sum + size.entries, 0);
  const cursors = tables.map((table, rank) => new TableCursor(table, ALL, { rank, isLong: true }));
  const merged = new MergedCursor(cursors, false);
  const writer = await TableWriter.create(fileSystem, path, entriesMax);

  let fillBytesLeft = filling?.bytesMax ?? 0;
  const write = (entry: EntryCursor): void => {
    if (filling !== null && fillBytesLeft > 0 && fillIfInRange(filling, entry.bytes, entry.offsets)) {
      const { bytes, offsets: filled } = filling.filler;
      writer.add(bytes, 0, filled);
      const unfilledBytes = entry.offsets.to - entry.from;
      fillBytesLeft -= filled.to - unfilledBytes;
      return;
    }
    const isDropped = isLast && entry.offsets.isRemoval;
    if (!isDropped) writer.add(entry.bytes, entry.from, entry.offsets);
  };

  let turnEndMs = performance.now() + TURN_MS;
  const isTurnOver = (entries: number): boolean =>
    (filling !== null && performance.now() > turnEndMs) || entries % ENTRIES_PER_TURN === 0;

  try {
    for (let entries = 1; ; entries++) {
      if (!merged.isLoaded) await merged.load();
      const entry = merged.current;
      if (entry === null) return await writer.finish();
      write(entry);
      merged.advance();
      if (writer.isFull) await writer.writeOut();
      if (!isTurnOver(entries)) continue;
      if (!(await pause())) return null;
      turnEndMs = performance.now() + TURN_MS;
    }
  } finally {
    await writer.close();
  }
}

function fillIfInRange({ filler, from, to }: Filling, bytes: Buffer, offsets: EntryOffsets): boolean {
  const { isRemoval, keyFrom, keyTo } = offsets;
  if (isRemoval || compareKeys(bytes, keyFrom, keyTo, from, 0, from.length) < 0) return false;
  return compareKeys(bytes, keyFrom, keyTo, to, 0, to.length) < 0 && filler.fill(bytes, offsets);
}
