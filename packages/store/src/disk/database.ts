import type { KeySpan } from "../leveldb/level-tables.js";
import type { PinnedFiles } from "./pinned-files.js";
import type { RecordCursor } from "../record/record-cursor.js";
import { BARRIER_KEY, MARK } from "../record/record-keys.js";
import type { EntryFiller } from "../tables/merge-tables.js";
import type { EntryOffsets, EntrySource } from "../tables/entries.js";
import type { TablesOptions } from "../tables/tables-options.js";

/** An ordered key-value store, implemented by LevelDB and by `SortedTables`. */
export interface Records {
  readonly location: string;
  batch(): DatabaseBatch;
  getSync(key: Buffer): Buffer | undefined;
  /** Reads the keys as they are at the time of the call, without blocking the event loop. */
  getMany(keys: Buffer[]): Promise<(Buffer | undefined)[]>;
  /** Iterates over a snapshot taken at the time of the call. */
  iterator(options: IteratorOptions): DatabaseIterator;
  /** Estimates the disk size of the keys in [start, end). Records that are not in a table yet are not counted. */
  approximateSize(start: Buffer, end: Buffer): Promise<number>;
  close(): Promise<void>;
}

/** The subset of LevelDB's API that the store uses. */
export interface LevelDatabase extends Records {
  compactRange(start: Buffer, end: Buffer): Promise<void>;
}

/**
 * LevelDB and the sorted tables combined. The tables hold each key's latest version, in records whose keys start with
 * `L`. A batch must not mix these `L` records with other records.
 *
 * LevelDB holds the history, whose records are called changes. A "pack" is one LevelDB record with changes of up to
 * eight revisions (change-packs.ts).
 */
export interface Database extends Records {
  readonly upkeep?: {
    readonly isDue: boolean;
    step(freeBytes: () => Promise<number>): Promise<void>;
    rewrite(span: KeySpan): Promise<void>;
  };
  /** Scans a snapshot of the latest versions without copying the records. */
  latest(options: LatestOptions): LatestRecords;
  /** Opens a cursor over all of LevelDB at this moment. No write may be in progress until the call resolves (S18). */
  scanChanges?(options: IteratorOptions): Promise<RecordCursor>;
  /** Opens a cursor over those changes in a range that are in LevelDB's tables. It fails if a table goes (S24). */
  tableChanges?(options: IteratorOptions): Promise<RecordCursor>;
  /** Pins the durable files, as a power loss would leave them (S22). */
  pinFiles?(): Promise<PinnedFiles>;
  /** Iterates over the raw change records in ascending order, without expanding packs. See `eachChange`. */
  storedChanges(options: IteratorOptions): DatabaseIterator;
  /** An upper bound on the revisions of the durable `L` records, or null if no bound is known. */
  readonly latestRevision: number | null;
  /**
   * Flushes LevelDB's write buffer while writes go on. The flushed records are durable once the directory is synced
   * (S2). The caller must then make a write, because LevelDB reports a background error only on the next write.
   */
  flushChanges(): Promise<void>;
  /** Makes the `L` records that were written in batches durable, including the directory entries of their tables. */
  flushLatest(): Promise<void>;
  /**
   * Writes a memtable's `L` records as one durable table. `revision` is the newest revision among them. No batch may
   * write any of their keys during the call.
   */
  addLatest(entries: EntrySource, revision: number): Promise<void>;
  /**
   * Yields batches that rewrite the packs in [start, end) without their removed changes. The caller must write the
   * batches in order. Each batch replaces a pack and deletes its removal marks atomically, so reads are not affected.
   */
  repackedChanges(
    start: Buffer,
    end: Buffer,
    newBatch: () => DatabaseBatch,
    stepFactor?: number,
  ): AsyncIterable<DatabaseBatch>;
  /**
   * Compacts [start, end) in LevelDB to free the space of removed changes, without blocking writes. LevelDB reports an
   * error only on the next write.
   */
  mergeChanges(start: Buffer, end: Buffer): Promise<void>;
}

export interface DatabaseBatch {
  /** Copies the key and the value. */
  put(key: Buffer, value: Buffer): unknown;
  del(key: Buffer): unknown;
  write(options: { sync: boolean }): Promise<void>;
  close(): Promise<void>;
}

export interface IteratorOptions {
  readonly gte: Buffer;
  readonly lt: Buffer;
  readonly reverse: boolean;
  /** The size limit for the result of one `nextv` call. At least one entry is returned regardless. */
  readonly highWaterMarkBytes: number;
}

export interface LatestOptions extends Omit<IteratorOptions, "highWaterMarkBytes"> {
  /** True if most of the range will be read, so the scan should use large reads from the start. */
  readonly isLong: boolean;
  /** The scan may leave out keys whose latest version is a deletion at or below this revision (S21). */
  readonly liveAt?: number | undefined;
}

/** A cursor over `L` records. */
export interface LatestRecords {
  /** True if `current` is valid. Otherwise the caller must await `load` first. */
  readonly isLoaded: boolean;
  /**
   * The current record, which may be a removal, or null at the end. `advance` overwrites `offsets`, but leaves the
   * contents of `bytes` intact.
   */
  readonly current: { readonly bytes: Buffer; readonly offsets: Readonly<EntryOffsets> } | null;
  load(): Promise<void>;
  advance(): void;
  /**
   * Reports how many values the scan had to fetch from the history, because their `L` records did not contain them. A
   * later merge of the tables may use `filler` to copy such values into the records. Call this before `close`.
   */
  lookedUp?(values: number, filler: EntryFiller): void;
  close(): Promise<void>;
}

export interface DatabaseIterator {
  /** Returns up to `count` entries, or an empty array at the end. */
  nextv(count: number): Promise<[Buffer, Buffer][]>;
  close(): Promise<void>;
}

/** LevelDB's tuning options. docs/internals/decisions/0004-store-layout.md explains the defaults. */
export interface DatabaseOptions {
  /** The size of a write buffer. LevelDB and the sorted tables each hold up to two such buffers. */
  readonly writeBufferBytes: number;
  readonly blockCacheBytes: number;
  /** Above this size of history, single changes are read directly from LevelDB's files, however few those are. */
  readonly mappedBytesMax?: number;
  /** Such reads may keep this many files open. The default is none. */
  readonly openTablesMax?: number;
  /** The approximate size of a block, the unit in which tables are written, read and cached. */
  readonly blockBytes: number;
  /** The approximate maximum size of a table produced by a compaction. */
  readonly tableBytes: number;
  /** Whether to compress tables with Snappy. */
  readonly compression: boolean;
  /**
   * Controls when scans trigger a merge of all sorted tables. Scans count a wasted step for each outdated entry that
   * they skip and for each value that they fetch from the history. With a setting of 2 and 100,000 entries in the
   * tables, for example, the merge starts after 200,000 wasted steps.
   */
  readonly scanStepsPerEntry?: number;
}

export type OpenDatabase = (
  location: string,
  options: DatabaseOptions & Pick<TablesOptions, "create" | "betweenTurns" | "liveKeys">,
) => Promise<Database>;

/** Adds the dummy write that must follow `flushChanges`. */
export function putBarrier(batch: DatabaseBatch): void {
  batch.put(BARRIER_KEY, MARK);
}
