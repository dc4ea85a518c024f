import { openDatabase } from "./disk/database.js";
import type { DatabaseOptions, OpenDatabase } from "./disk/database.js";
import { StoreError } from "./bytes/errors.js";
import type { StoreCorruptError, StoreFailedError } from "./bytes/errors.js";
import type { FileSystem } from "./disk/file-system.js";
import { nodeFileSystem } from "./disk/file-system.js";
import type { FsmSyncMode } from "./sync-mode.js";
import { SCAN_STEPS_PER_ENTRY } from "./tables/scan-waste.js";

const MIB = 1024 * 1024;

/** The knobs of a store, with the defaults filled in. docs/internals/decisions/0004-store-layout.md has the measurements behind them. */
export interface ResolvedOptions extends DatabaseOptions {
  /** The sync mode of writes that come out of the log. */
  readonly mode: FsmSyncMode;
  /** The size of the cache of latest values. The memtables come on top of it. */
  readonly cacheBytes: number;
  /** The limit of the index of keys, which grows as keys come. */
  readonly headerBytesMax: number;
  /** The limit of changes that are in memory and in the log, but not in LevelDB yet. */
  readonly unwrittenBytesMax: number;
  /**
   * The memtable of latest versions is flushed at this size, overhead included. Writes wait at twice this
   * size.
   */
  readonly memtableBytesMax: number;
  /** A larger value is stored once, with its change, and not with the latest version. */
  readonly inlineValueBytesMax: number;
  /** A merge for scans copies values up to this size into the sorted tables. Larger ones cost more to copy than to look up. */
  readonly scanValueBytesMax: number;
  /** See `DatabaseOptions`. */
  readonly scanStepsPerEntry: number;
  /**
   * The collection removes this many records in one durable batch. Its window has 256 times as many
   * revisions.
   */
  readonly collectedPerStep: number;
  /** Called once when the store failed: a write may fail in the background, with nobody waiting for it (S9). */
  readonly onFailure: (error: StoreFailedError) => void;
  /**
   * Called once, in place of `onFailure`, when the store finds itself damaged, whoever was reading (S14).
   * Without it `onFailure` is called.
   */
  readonly onDamage?: (error: StoreCorruptError) => void;
  /** Called when the data of a replaced store could not be removed. The next opening tries again. */
  readonly onNotRemoved: (error: Error) => void;
  /**
   * Reports the progress of an opening, which can take long: the number of records processed since the last
   * call.
   */
  readonly onOpening: (records: number) => void;
}

/** These are optional, so that options that were written out for an earlier version have the type below. */
type LaterOption = "memtableBytesMax" | "scanValueBytesMax" | "scanStepsPerEntry";

/** The knobs as callers give them. */
export interface StoreOptions
  extends Omit<ResolvedOptions, LaterOption>, Partial<Pick<ResolvedOptions, LaterOption>> {
  /** @deprecated Use `memtableBytesMax`, which wins if both are given. */
  readonly unsettledBytesMax: number;
}

const DEFAULTS: ResolvedOptions = {
  mode: "nosync",
  cacheBytes: 40 * MIB,
  headerBytesMax: 1024 * MIB,
  unwrittenBytesMax: 2 * MIB,
  memtableBytesMax: 64 * MIB,
  inlineValueBytesMax: 64,
  scanValueBytesMax: 1_024,
  scanStepsPerEntry: SCAN_STEPS_PER_ENTRY,
  collectedPerStep: 32_768,
  writeBufferBytes: 2 * MIB,
  blockCacheBytes: 16 * MIB,
  blockBytes: 16 * 1024,
  tableBytes: 2 * MIB,
  compression: false,
  onFailure: () => undefined,
  onNotRemoved: () => undefined,
  onOpening: () => undefined,
};

/** How the store reaches the disk. */
export interface StoreDisk {
  readonly fileSystem: FileSystem;
  readonly openDatabase: OpenDatabase;
}

export const REAL_DISK: StoreDisk = { fileSystem: nodeFileSystem, openDatabase };

/**
 * Fills in the defaults.
 * @throws {StoreError} INVALID_ARGUMENT: a size that is no whole number.
 */
export function storeOptions(options: Partial<StoreOptions>): ResolvedOptions {
  const { unsettledBytesMax: alias = DEFAULTS.memtableBytesMax, ...others } = options;
  checkSize("unsettledBytesMax", alias);
  const complete = { ...DEFAULTS, memtableBytesMax: alias, ...others };
  for (const name of [
    "cacheBytes",
    "headerBytesMax",
    "unwrittenBytesMax",
    "memtableBytesMax",
    "inlineValueBytesMax",
    "scanValueBytesMax",
    "scanStepsPerEntry",
    "collectedPerStep",
    "writeBufferBytes",
    "blockCacheBytes",
    "blockBytes",
    "tableBytes",
  ] as const) {
    checkSize(name, complete[name]);
  }
  return complete;
}

function checkSize(name: string, value: number): void {
  if (!Number.isSafeInteger(value) || value < 0) {
    throw new StoreError("INVALID_ARGUMENT", `${name} is ${value}, it must be a whole number, 0 or more`);
  }
}
