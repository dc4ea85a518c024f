import { tunable } from "@raftkv/base";
import type { DatabaseOptions, OpenDatabase } from "./disk/database.js";
import { StoreError } from "./bytes/errors.js";
import type { StoreCorruptError, StoreFailedError } from "./bytes/errors.js";
import type { FileSystem } from "./disk/file-system.js";
import { nodeFileSystem } from "./disk/file-system.js";
import { openDatabase } from "./disk/open-database.js";
import type { FsmSyncMode } from "./sync-mode.js";
import { SCAN_STEPS_PER_ENTRY } from "./tables/scan-waste.js";

const MIB = 1024 * 1024;

/** The store's options with defaults filled in. docs/internals/decisions/0004-store-layout.md explains them. */
export interface StoreOptions extends DatabaseOptions {
  /** The sync mode for writes from the Raft log. */
  readonly mode: FsmSyncMode;
  /** The size of the cache of latest values, not including the memtables. */
  readonly cacheBytes: number;
  /** The maximum size of the in-memory key index, which grows on demand. */
  readonly headerBytesMax: number;
  /** The maximum size of the changes that are in memory and in the log, but not in LevelDB yet. */
  readonly unwrittenBytesMax: number;
  /** The memtable is flushed at this size, including overhead. Writes stall at twice this size. */
  readonly memtableBytesMax: number;
  /** A value up to this size is stored with the key's latest version as well as in the history. */
  readonly inlineValueBytesMax: number;
  /** When scans trigger a merge of the tables, values up to this size are copied into the tables. */
  readonly scanValueBytesMax: number;
  readonly scanStepsPerEntry: number;
  /** The maximum number of records that the garbage collector removes per batch. */
  readonly collectedPerStep: number;
  /** Called once when the store fails. This also reports failures of background writes, which have no caller (S9). */
  readonly onFailure: (error: StoreFailedError) => void;
  /** Called once when the store detects corruption (S14). If it is not set, `onFailure` is called instead. */
  readonly onDamage?: (error: StoreCorruptError) => void;
  /** Called when the files of a replaced store could not be removed. The next open tries again. */
  readonly onNotRemoved: (error: Error) => void;
  /** Reports progress during a long open, with the number of records processed since the last call. */
  readonly onOpening: (records: number) => void;
}

const DEFAULTS: StoreOptions = {
  mode: "nosync",
  cacheBytes: 40 * MIB,
  headerBytesMax: 1024 * MIB,
  unwrittenBytesMax: tunable(2 * MIB, [512, 4_096]),
  memtableBytesMax: tunable(64 * MIB, [2_048, 8_192], "the store's memtable"),
  inlineValueBytesMax: tunable(64, [0, 8]),
  scanValueBytesMax: 1_024,
  scanStepsPerEntry: SCAN_STEPS_PER_ENTRY,
  collectedPerStep: tunable(32_768, [2, 16]),
  writeBufferBytes: tunable(2 * MIB, [512], "LevelDB's write buffer"),
  blockCacheBytes: 16 * MIB,
  blockBytes: 16 * 1024,
  tableBytes: tunable(2 * MIB, [64, 256]),
  compression: false,
  onFailure: () => undefined,
  onNotRemoved: () => undefined,
  onOpening: () => undefined,
};

/** The store's access to the disk, which tests can replace. */
export interface StoreDisk {
  readonly fileSystem: FileSystem;
  readonly openDatabase: OpenDatabase;
}

export const REAL_DISK: StoreDisk = { fileSystem: nodeFileSystem, openDatabase };

/** Fills in the defaults. @throws {StoreError} INVALID_ARGUMENT if a size is not a non-negative integer. */
export function storeOptions(options: Partial<StoreOptions>): StoreOptions {
  const complete = { ...DEFAULTS, ...options };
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
