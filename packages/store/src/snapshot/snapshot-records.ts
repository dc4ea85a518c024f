// A snapshot has three sources. LevelDB has the lease index (`ATTACHED`) and the history (`CHANGE`). The sorted tables
// and the memtables have each key's latest version (`LATEST`).
import { tunable } from "@raftkv/base";
import { nextTurn } from "@raftkv/base/timers";
import type { Database, LatestRecords } from "../disk/database.js";
import type { EmptyRevisions } from "../check/empty-revisions.js";
import { RecordsAudit } from "../check/records-audit.js";
import { SpillFile } from "../check/spill-file.js";
import type { FileSystem } from "../disk/file-system.js";
import type { WriteQueue } from "../disk/write-queue.js";
import type { Position } from "../record/position.js";
import { FOLLOWED, withoutStamp } from "../record/record.js";
import { ALL_ATTACHED, ALL_LATEST, CHANGE, LATEST_BEGIN } from "../record/record-keys.js";
import type { Memtables } from "../memory/memtable.js";
import { LatestEntry } from "../memory/latest-entries.js";
import type { ChangeRef } from "../record/change-ref.js";
import { cursorOver } from "../record/record-cursor.js";
import type { RecordCursor, RecordRef } from "../record/record-cursor.js";
import { compareKeys } from "../tables/key-order.js";
import { CHUNK_BYTES_TARGET, RecordsBody, isSnapshotKind } from "./snapshot-chunk.js";

/** This range also contains `BARRIER_KEY`, which `isSnapshotKind` filters out. */
const LEVEL_RANGE = { gte: ALL_ATTACHED.gte, lt: LATEST_BEGIN, reverse: false } as const;
/** Skipping this many removals blocks the event loop for about a millisecond (C5). */
const REMOVALS_PER_TURN = 4_096;
const READ_BYTES = 4 * CHUNK_BYTES_TARGET;
const RECORDS_PER_CHUNK_MAX = tunable(4_096, [8, 64]);

export interface SnapshotSource {
  readonly database: Database;
  readonly queue: WriteQueue;
  readonly fileSystem: FileSystem;
  readonly memtables: Memtables;
  readonly inlineValueBytesMax: number;
  readonly emptyRevisions: EmptyRevisions;
  readonly position: Position;
  /** If false, each change's time and author (its stamp) are left out, so that earlier releases can read it (S17). */
  readonly isStamped: boolean;
}

/**
 * Lists a point-in-time view of all records in key order. The latest versions come last, and include those that are
 * still in the memtables. A missing record causes an error, so that the loss cannot spread to other replicas (S13).
 */
export class SnapshotRecords {
  readonly #isStamped: boolean;

  // A snapshot begins with LevelDB's records.
  readonly #level: Promise<RecordCursor>;
  #hasLevelEnded = false;

  // The latest versions follow, merged from the tables and the memtables.
  readonly #tables: LatestRecords;
  #skippedRemovals = 0;
  readonly #inMemory: Iterator<ChangeRef, void, void>;
  readonly #nextInMemory: LatestEntry;
  #hasMemoryEnded = false;

  readonly #audit: RecordsAudit;
  readonly #spillFile: SpillFile;
  /** The audit's last checks. This is null until all records have been listed. */
  #lastChecks: AsyncGenerator<void, void, void> | null = null;

  /** The chunk that is being built. It is null until `next` is called, so that a verification copies nothing. */
  #body: RecordsBody | null = null;
  #chunkRecords = 0;
  /** The size of the current chunk's keys and values, as they are stored. */
  #chunkBytes = 0;

  constructor(source: SnapshotSource) {
    const { database, memtables, inlineValueBytesMax } = source;
    const { location } = database;
    this.#spillFile = new SpillFile(source.fileSystem, location);
    this.#audit = new RecordsAudit({ ...source.position }, source.emptyRevisions, location, this.#spillFile);
    const range = { ...LEVEL_RANGE, highWaterMarkBytes: READ_BYTES };
    // All three views show the same moment (S10), because LevelDB gets no later entry until its view is taken.
    this.#level = source.queue.betweenWrites(
      async () =>
        database.scanChanges?.(range) ?? cursorOver(database.iterator(range), () => RECORDS_PER_CHUNK_MAX),
    );
    // The first read reports the error.
    this.#level.catch(() => undefined);
    this.#tables = database.latest({ ...ALL_LATEST, reverse: false, isLong: true });
    this.#inMemory = memtables.immutableView();
    this.#isStamped = source.isStamped;
    this.#nextInMemory = new LatestEntry(inlineValueBytesMax);
    this.#advanceInMemory();
  }

  /**
   * Returns the records of the next chunk, or null at the end. The next call overwrites them. Each step of the audit's
   * last checks makes a chunk without records, because a receiver would take a long silence for a lost sender.
   */
  async next(): Promise<RecordsBody | null> {
    this.#body ??= new RecordsBody();
    return (await this.skip()) === null ? null : this.#body;
  }

  /** Verifies the records of the next chunk, and returns their number, or null at the end. */
  async skip(): Promise<number | null> {
    this.#body?.clear();
    this.#chunkRecords = 0;
    this.#chunkBytes = 0;
    if (this.#lastChecks === null) await this.#fill();
    if (this.#chunkRecords > 0) return this.#chunkRecords;
    this.#lastChecks ??= this.#audit.end();
    return (await this.#lastChecks.next()).done === true ? null : 0;
  }

  async close(): Promise<void> {
    try {
      const level = await this.#level.catch(() => null);
      await level?.close();
    } finally {
      await Promise.all([this.#tables.close(), this.#spillFile.close()]);
    }
  }

  async #fill(): Promise<void> {
    await this.#audit.spill();
    const level = await this.#level;
    while (this.#canTakeMore && !this.#hasLevelEnded) {
      const record = level.next();
      if (record !== null) this.#addFromLevel(record);
      else this.#hasLevelEnded = !(await level.load());
      // Close early, because LevelDB cannot drop removed records while an iterator is open.
      if (this.#hasLevelEnded) await level.close();
    }
    while (this.#canTakeMore) {
      if (!this.#tables.isLoaded) await this.#tables.load();
      if (this.#tables.current?.offsets.isRemoval === true) {
        this.#tables.advance();
        this.#skippedRemovals += 1;
        if (this.#skippedRemovals % REMOVALS_PER_TURN === 0) await nextTurn();
        continue;
      }
      const hasAdded = this.#addLatest();
      if (!hasAdded) return;
    }
  }

  get #canTakeMore(): boolean {
    return this.#chunkRecords < RECORDS_PER_CHUNK_MAX && this.#chunkBytes < CHUNK_BYTES_TARGET;
  }

  #addFromLevel(record: RecordRef): void {
    const { key, keyFrom, keyTo, bytes, from, to } = record;
    if (!isSnapshotKind(key[keyFrom])) return;
    this.#audit.add(record);
    this.#chunkRecords += 1;
    this.#chunkBytes += keyTo - keyFrom + to - from;
    if (key[keyFrom] === CHANGE) {
      // Clear the `FOLLOWED` flag, because earlier releases do not know it and must be able to read the snapshot.
      bytes[from] = (bytes[from] ?? 0) & ~FOLLOWED;
      if (!this.#isStamped)
        record.setWhole(key.subarray(keyFrom, keyTo), withoutStamp(bytes.subarray(from, to)));
    }
    this.#body?.add(record);
  }

  /** Adds the next latest version, or returns false at the end. The memtables win if the tables have the key too. */
  #addLatest(): boolean {
    const entry = this.#tables.current;
    const { bytes: inMemory, offsets: at } = this.#nextInMemory;
    if (entry !== null) {
      const { bytes, offsets } = entry;
      const { keyFrom, keyTo, to } = offsets;
      const order = this.#hasMemoryEnded
        ? -1
        : compareKeys(bytes, keyFrom, keyTo, inMemory, at.keyFrom, at.keyTo);
      if (order < 0) {
        this.#addJoined(bytes, keyFrom, keyTo, to);
        this.#tables.advance();
        return true;
      }
      if (order === 0) this.#tables.advance();
    }
    if (this.#hasMemoryEnded) return false;
    this.#addJoined(inMemory, at.keyFrom, at.keyTo, at.to);
    this.#advanceInMemory();
    return true;
  }

  /** Adds a latest version whose key is at [keyFrom, keyTo), and whose record follows up to `to`. */
  #addJoined(bytes: Buffer, keyFrom: number, keyTo: number, to: number): void {
    this.#audit.addLatest(bytes, keyFrom, keyTo, to);
    this.#body?.addJoined(bytes, keyFrom, keyTo, to);
    this.#chunkRecords += 1;
    this.#chunkBytes += to - keyFrom;
  }

  #advanceInMemory(): void {
    const change = this.#inMemory.next().value;
    if (change === undefined) this.#hasMemoryEnded = true;
    else this.#nextInMemory.write(change);
  }
}
