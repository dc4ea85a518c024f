import { CheckedLevel } from "../check/checked-level.js";
import { ChangeCursor, unpacked } from "./packs/change-cursor.js";
import { LastPack, getChange, repacked } from "./packs/change-packs.js";
import type {
  Database,
  DatabaseBatch,
  DatabaseIterator,
  DatabaseOptions,
  IteratorOptions,
  LatestOptions,
  LatestRecords,
  Records,
} from "./database.js";
import { invariant } from "../bytes/errors.js";
import { pinLevelFiles } from "../leveldb/level-pin.js";
import { scanLevel } from "../leveldb/level-scan.js";
import { LevelTables } from "../leveldb/level-tables.js";
import type { RecordCursor } from "../record/record-cursor.js";
import { LATEST_BEGIN, isChange, isLatestKey } from "../record/record-keys.js";
import type { EntrySource } from "../tables/entries.js";
import type { SortedTables } from "../tables/sorted-tables.js";
import type { GatedLevel } from "./level/gated-level.js";
import { LevelUpkeep } from "./level/level-upkeep.js";
import type { PinnedFiles } from "./pinned-files.js";
import { UnmappedReads } from "./level/unmapped-reads.js";

/**
 * Combines LevelDB, which holds the history of changes, with the `SortedTables`, which hold each key's latest version.
 *
 * Changes suit LevelDB because they are keyed by revision and so arrive in key order. LevelDB need not rewrite their
 * tables, unless a flush also holds a mark of the lease index, which `WriteQueue` mostly avoids. Latest versions would
 * suit it badly, because each flush would span the whole key space and overlap every existing table.
 *
 * A batch writes to only one of the two databases, and a power loss affects each database independently (S1).
 */
export class SplitDatabase implements Database {
  readonly upkeep: LevelUpkeep;
  readonly #level: GatedLevel;
  /** This is the same LevelDB as `#level`, with a checksum added to each value. */
  readonly #changes: CheckedLevel;
  readonly #latest: SortedTables;
  /** This shortcut reads a change straight from LevelDB's table files. After a miss, LevelDB itself is asked. */
  readonly #unmapped: UnmappedReads;
  #lastPack = new LastPack();

  constructor(level: GatedLevel, latest: SortedTables, options: DatabaseOptions) {
    const tables = new LevelTables(level.location);
    this.upkeep = new LevelUpkeep(level, tables);
    this.#level = level;
    this.#changes = new CheckedLevel(level);
    this.#unmapped = new UnmappedReads(level.location, tables, options);
    this.#latest = latest;
  }

  get location(): string {
    return this.#changes.location;
  }

  batch(): DatabaseBatch {
    return new SplitBatch((key) => this.#databaseOf(key));
  }

  getSync(key: Buffer): Buffer | undefined {
    if (!isChange(key)) return this.#databaseOf(key).getSync(key);
    return this.#unmapped.change(key) ?? getChange(this.#changes, key, this.#lastPack);
  }

  async getMany(keys: Buffer[]): Promise<(Buffer | undefined)[]> {
    const [first] = keys;
    if (first === undefined) return [];
    const database = this.#databaseOf(first);
    for (const key of keys)
      invariant(this.#databaseOf(key) === database, "keys that are looked up together are of one kind");
    return database.getMany(keys);
  }

  iterator(options: IteratorOptions): DatabaseIterator {
    if (isLatestKey(options.gte)) return this.#latest.iterator(options);
    if (options.lt.compare(LATEST_BEGIN) <= 0) return unpacked(this.#changes, options);
    invariant(!options.reverse, "a range over changes and latest versions is read in ascending order");
    const changes = unpacked(this.#changes, { ...options, lt: LATEST_BEGIN });
    return new SplitIterator(changes, this.#latest.iterator({ ...options, gte: LATEST_BEGIN }));
  }

  async scanChanges(options: IteratorOptions): Promise<RecordCursor> {
    return this.#changesOf(await scanLevel(this.#level, options), options);
  }

  async tableChanges(options: IteratorOptions): Promise<RecordCursor> {
    return this.#changesOf(await this.#unmapped.records(options), options);
  }

  #changesOf(stored: RecordCursor, range: IteratorOptions): RecordCursor {
    return new ChangeCursor(this.#changes.verifying(stored), this.location, range);
  }

  async pinFiles(): Promise<PinnedFiles> {
    // The latest versions are pinned first, because the rollback needs every change that was made before them (S3).
    const latest = this.#latest.pinFiles();
    const level = await pinLevelFiles(this.#level).catch(async (error: unknown) => {
      await latest.release();
      throw error;
    });
    const release = async (): Promise<void> => void (await Promise.all([level.release(), latest.release()]));
    return { files: [...level.files, ...latest.files], release };
  }

  latest(options: LatestOptions): LatestRecords {
    return this.#latest.scan(options);
  }

  storedChanges(options: IteratorOptions): DatabaseIterator {
    return this.#changes.iterator(options);
  }

  get latestRevision(): number | null {
    return this.#latest.revision;
  }

  approximateSize(start: Buffer, end: Buffer): Promise<number> {
    return this.#databaseOf(start).approximateSize(start, end);
  }

  flushChanges(): Promise<void> {
    return this.#level.flush();
  }

  addLatest(entries: EntrySource, revision: number): Promise<void> {
    return this.#latest.add(entries, revision);
  }

  flushLatest(): Promise<void> {
    return this.#latest.flush();
  }

  repackedChanges(
    start: Buffer,
    end: Buffer,
    newBatch: () => DatabaseBatch,
    stepFactor = 1,
  ): AsyncIterable<DatabaseBatch> {
    return repacked(this.#changes, { start, end }, newBatch, stepFactor);
  }

  async mergeChanges(start: Buffer, end: Buffer): Promise<void> {
    await this.#changes.compactRange(start, end);
    // Every rollback ends with a merge. Its revisions may be written anew, so what was read before is dropped.
    this.#lastPack = new LastPack();
    await this.#unmapped.forget();
  }

  async close(): Promise<void> {
    try {
      await this.#unmapped.forget();
      await this.#latest.close();
    } finally {
      await this.#changes.close();
    }
  }

  #databaseOf(key: Buffer): Records {
    return isLatestKey(key) ? this.#latest : this.#changes;
  }
}

class SplitBatch implements DatabaseBatch {
  readonly #databaseOf: (key: Buffer) => Records;
  #database: Records | null = null;
  #batch: DatabaseBatch | null = null;

  constructor(of: (key: Buffer) => Records) {
    this.#databaseOf = of;
  }

  put(key: Buffer, value: Buffer): void {
    this.#batchOf(key).put(key, value);
  }

  del(key: Buffer): void {
    this.#batchOf(key).del(key);
  }

  async write(options: { sync: boolean }): Promise<void> {
    await this.#batch?.write(options);
  }

  async close(): Promise<void> {
    await this.#batch?.close();
  }

  #batchOf(key: Buffer): DatabaseBatch {
    const database = this.#databaseOf(key);
    this.#database ??= database;
    invariant(database === this.#database, "a batch does not mix latest versions with other records");
    this.#batch ??= database.batch();
    return this.#batch;
  }
}

/** Iterates over the changes and then over the latest versions. Both iterators were opened at the same moment. */
class SplitIterator implements DatabaseIterator {
  readonly #changes: DatabaseIterator;
  readonly #latest: DatabaseIterator;
  #changesEnded = false;

  constructor(changes: DatabaseIterator, latest: DatabaseIterator) {
    this.#changes = changes;
    this.#latest = latest;
  }

  async nextv(count: number): Promise<[Buffer, Buffer][]> {
    if (!this.#changesEnded) {
      const entries = await this.#changes.nextv(count);
      if (entries.length > 0) return entries;
      this.#changesEnded = true;
      // Close early, because LevelDB cannot drop removed records while an iterator is open.
      await this.#changes.close();
    }
    return this.#latest.nextv(count);
  }

  async close(): Promise<void> {
    await this.#changes.close();
    await this.#latest.close();
  }
}
