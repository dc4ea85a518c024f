import { access } from "node:fs/promises";
import { join } from "node:path";
import { Level } from "level";
import { StoreCorruptError, StoreOpenError, isError } from "../bytes/errors.js";
import { nodeFileSystem } from "./file-system.js";
import { CheckedLevel } from "../check/checked-level.js";
import { levelFailure } from "./level-failure.js";
import { BARRIER_KEY, MARK } from "../record/record-keys.js";
import { ReusedBatches, isReusable } from "./reused-batches.js";
import type { NativeBatch } from "./reused-batches.js";
import type { EntryFiller } from "../tables/merge-tables.js";
import { SplitDatabase } from "./split-database.js";
import type { EntryPlace, EntrySource } from "../tables/entries.js";
import { SortedTables } from "../tables/sorted-tables.js";

/** Tables that LevelDB keeps open. */
const OPEN_FILES_MAX = 1_000;

/** Records by their keys: LevelDB's, or those of `SortedTables`. */
export interface Records {
  readonly location: string;
  batch(): DatabaseBatch;
  getSync(key: Buffer): Buffer | undefined;
  /** As of the call; LevelDB looks on another thread, `SortedTables` in short turns. */
  getMany(keys: Buffer[]): Promise<(Buffer | undefined)[]>;
  /** Shows what is there when it is created, whatever is written later. */
  iterator(options: IteratorOptions): DatabaseIterator;
  /** Bytes of tables that hold the keys in [start, end), roughly; what is not in a table yet does not count. */
  approximateSize(start: Buffer, end: Buffer): Promise<number>;
  close(): Promise<void>;
}

/** The part of LevelDB that the store stands on. */
export interface LevelDatabase extends Records {
  compactRange(start: Buffer, end: Buffer): Promise<void>;
}

/** What the store stands on; the tests put a recording one in its place. See SplitDatabase. A batch is of latest versions or of others, and not of both. */
export interface Database extends Records {
  /** The records of latest versions where they lie: for those who read many. As `iterator`, of one moment. */
  latest(options: LatestOptions): LatestRecords;
  /** The records of changes as LevelDB has them, for `eachChange`; ascending. */
  storedChanges(options: IteratorOptions): DatabaseIterator;
  /** No durable `L` record is newer than this revision; null when that is not known. */
  readonly latestRevision: number | null;
  /**
   * Flushes LevelDB's write buffer. Every earlier record but the `L` records is then durable, once the
   * directory is synced (S2). Writes may go on meanwhile. LevelDB reports an error only with the next write,
   * so a write must follow.
   */
  flushChanges(): Promise<void>;
  /**
   * Flushes the write buffer of the sorted tables, which holds the `L` records that came in batches. They are
   * durable, with their files' names, when this resolves.
   */
  flushLatest(): Promise<void>;
  /**
   * Writes a memtable's `L` records as one durable table. `revision` is the newest among them. No record of
   * these keys may be written meanwhile.
   */
  addLatest(entries: EntrySource, revision: number): Promise<void>;
  /**
   * Rewrites the packs in [start, end) without their removed changes. The batches must be written in order,
   * and change nothing that can be read. A pack is always in one batch with the records that belong to it.
   */
  repackedChanges(start: Buffer, end: Buffer, newBatch: () => DatabaseBatch): AsyncIterable<DatabaseBatch>;
  /**
   * Has LevelDB compact [start, end), so that removed changes give back their room. Writes may go on
   * meanwhile. LevelDB reports an error only with the next write.
   */
  mergeChanges(start: Buffer, end: Buffer): Promise<void>;
}

export interface DatabaseBatch {
  /** Copies both. */
  put(key: Buffer, value: Buffer): unknown;
  del(key: Buffer): unknown;
  write(options: { sync: boolean }): Promise<void>;
  close(): Promise<void>;
}

export interface IteratorOptions {
  readonly gte: Buffer;
  readonly lt: Buffer;
  readonly reverse: boolean;
  /** A single call reads no more than this, but at least one entry. */
  readonly highWaterMarkBytes: number;
}

export interface LatestOptions extends Omit<IteratorOptions, "highWaterMarkBytes"> {
  /** Most of the range will be read, so much of it is read at once from the beginning. */
  readonly isLong: boolean;
}

/** Goes over records one by one. */
export interface LatestRecords {
  /** `current` is the next one, or null at the end; otherwise `load` is to be awaited. */
  readonly isLoaded: boolean;
  /** Its place is good until `advance`, and its bytes never change. One that is removed comes as well. */
  readonly current: { readonly bytes: Buffer; readonly place: Readonly<EntryPlace> } | null;
  load(): Promise<void>;
  advance(): void;
  /** Tells that so many records lacked a value that `filler` could put into them. To be called before `close`. */
  lookedUp?(values: number, filler: EntryFiller): void;
  close(): Promise<void>;
}

export interface DatabaseIterator {
  /** Up to `count` entries, none at the end. */
  nextv(count: number): Promise<[Buffer, Buffer][]>;
  close(): Promise<void>;
}

/** LevelDB's own knobs; the tables of the latest versions go by the first one as well. The defaults are measured: docs/internals/decisions/0004-store-layout.md. */
export interface DatabaseOptions {
  /**
   * The size of LevelDB's write buffer (its own memtable), and of that of the sorted tables. Each holds up to
   * two. The store's memtable has `memtableBytesMax`.
   */
  readonly writeBufferBytes: number;
  /** Cache of uncompressed blocks of tables. */
  readonly blockCacheBytes: number;
  /** A table is written, read and cached in blocks of about this size. */
  readonly blockBytes: number;
  /** A table that comes out of a compaction has at most about this size. */
  readonly tableBytes: number;
  /** Compress tables with Snappy. */
  readonly compression: boolean;
  /** The sorted tables are merged into one once scans have wasted this many steps for each of their entries. */
  readonly scanStepsPerEntry?: number;
}

export type OpenDatabase = (
  location: string,
  options: DatabaseOptions & { readonly create: boolean },
) => Promise<Database>;

/**
 * Opens LevelDB, which first recovers what its logs hold, and the tables of latest versions within its directory.
 * @throws {StoreCorruptError} one must exist and does not, or LevelDB finds its files damaged.
 * @throws {StoreOpenError} any other reason, a lock held by another process among them.
 */
export const openDatabase: OpenDatabase = async (location, options) => {
  const changes = new CheckedLevel(await openLevel(location, options));
  try {
    return new SplitDatabase(changes, await SortedTables.open(latestPath(location), options, nodeFileSystem));
  } catch (error) {
    await changes.close();
    throw levelFailure(location, error);
  }
};

/** Where the tables of the latest versions lie. */
export function latestPath(location: string): string {
  return join(location, "tables");
}

/** Where format 2 had a LevelDB of the latest versions. */
export function levelOfLatestPath(location: string): string {
  return join(location, "latest");
}

/** Opens LevelDB alone, without checksums. Fails as `openDatabase` does. */
export async function openLevel(
  location: string,
  options: DatabaseOptions & { readonly create: boolean },
): Promise<LevelDatabase> {
  if (!options.create) await expectDatabase(location);
  const level = new Level<Buffer, Buffer>(location, {
    keyEncoding: "buffer",
    valueEncoding: "buffer",
    createIfMissing: options.create,
    errorIfExists: options.create,
    compression: options.compression,
    writeBufferSize: options.writeBufferBytes,
    cacheSize: options.blockCacheBytes,
    blockSize: options.blockBytes,
    maxFileSize: options.tableBytes,
    maxOpenFiles: OPEN_FILES_MAX,
  });
  try {
    await level.open();
  } catch (error) {
    const cause = isError(error) && error.cause !== undefined ? error.cause : error;
    const failure = levelFailure(location, cause);
    throw failure instanceof StoreCorruptError ? failure : new StoreOpenError(location, cause);
  }
  // `level` is typed for browsers too, where some of this is missing. On Node.js it is classic-level, which has it.
  const database = level as unknown as LevelDatabase;
  const chained = database.batch.bind(database);
  const first = chained();
  await first.close();
  if (!isReusable(first)) return database;
  const batches = new ReusedBatches({
    isOpen: () => level.status === "open",
    batch: chained as unknown as () => NativeBatch,
  });
  return Object.assign(database, { batch: () => batches.take() });
}

/** The write that must follow `flushChanges`. */
export function putBarrier(batch: DatabaseBatch): void {
  batch.put(BARRIER_KEY, MARK);
}

/** LevelDB would say "invalid argument" where its directory is gone. */
async function expectDatabase(location: string): Promise<void> {
  try {
    await access(join(location, "CURRENT"));
  } catch (cause) {
    throw new StoreCorruptError(location, "the LevelDB that the checkpoint names", "none", { cause });
  }
}
