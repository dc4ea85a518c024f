// Reads LevelDB's records straight from its table files, for snapshots. LevelDB's binding takes three microseconds to
// hand over a record, which would be two thirds of a snapshot's cost.
import { stat } from "node:fs/promises";
import { join } from "node:path";
import { StoreCorruptError } from "../bytes/errors.js";
import { isUnreadable } from "../disk/level/level-failure.js";
import { LevelManifest, levelTableName } from "./level-manifest.js";
import { EMPTY_RANGE } from "../record/record-keys.js";
import { copyBytes } from "../tables/entries.js";
import { compareKeys } from "../tables/key-order.js";
import type { DatabaseIterator, IteratorOptions, LevelDatabase } from "../disk/database.js";
import { nodeFileSystem } from "../disk/file-system.js";
import { LevelRun } from "./level-run.js";
import { manifestPath, readManifest, runsOf } from "./level-tables.js";

const MIB = 1024 * 1024;
/** A flush that fails for lack of space would stop the store, and a full disk must not prevent a backup (S13). */
const FREE_BYTES_MIN = 256 * MIB;
/** The receiver of a snapshot hears nothing while the manifest is parsed, so that must not take long. */
const MANIFEST_BYTES_MAX = 64 * MIB;

type Entry = [key: Buffer, value: Buffer];

export interface SeekingIterator extends DatabaseIterator {
  seek(key: Buffer): void;
}

/** A scan needs LevelDB's status and its iterator's `seek`, which `LevelDatabase` does not declare. */
export interface SeekingLevel extends LevelDatabase {
  readonly status: string;
  iterator(options: IteratorOptions): SeekingIterator;
}

/** The first `bytes` of the manifest name the tables of one moment. */
interface ManifestPrefix {
  readonly path: string;
  readonly bytes: number;
}

/**
 * Returns the same records as `level.iterator`, in ascending order, but reads them from the table files (S18). No write
 * may be in progress until the call resolves. The range should span most of LevelDB, because all tables are read.
 */
export async function scanLevel(level: LevelDatabase, options: IteratorOptions): Promise<DatabaseIterator> {
  const path = await flushAll(level, options).catch(() => null);
  const iterator = level.iterator(options);
  // The iterator comes first, because it keeps alive the tables that a compaction may replace meanwhile.
  const bytes = path === null ? null : await sizeOf(path).catch(() => null);
  if (path === null || bytes === null) return iterator;
  return new LevelScan(level as SeekingLevel, { path, bytes }, iterator as SeekingIterator, options);
}

/** Returns the manifest's path if its tables now hold every record, and are worth reading. */
async function flushAll(level: LevelDatabase, { gte, lt }: IteratorOptions): Promise<string | null> {
  const { location } = level;
  if ((await nodeFileSystem.freeBytes(location)) < FREE_BYTES_MIN) return null;
  const path = await manifestPath(location);
  // Long keys make the manifest large, and parsing it must cost less than the scan saves.
  const manifestBytesMax = Math.min(MANIFEST_BYTES_MAX, MIB + (await level.approximateSize(gte, lt)) / 8);
  if ((await sizeOf(path)) > manifestBytesMax) return null;
  await level.compactRange(EMPTY_RANGE.start, EMPTY_RANGE.end);
  // LevelDB does not report a failed flush, but its logs show one.
  const [log, ...others] = (await nodeFileSystem.list(location)).filter((name) => name.endsWith(".log"));
  return log !== undefined && others.length === 0 && (await sizeOf(join(location, log))) === 0 ? path : null;
}

async function sizeOf(path: string): Promise<number> {
  return (await stat(path)).size;
}

/**
 * Merges LevelDB's runs (series of tables that do not overlap), and yields the newest entry of each key unless it is a
 * deletion. `#fallback` is LevelDB's own iterator of the same moment, which keeps the files from being deleted. If a
 * table cannot be parsed, that iterator takes over for good, so LevelDB decides whether the table is damaged.
 */
class LevelScan implements DatabaseIterator {
  readonly #level: SeekingLevel;
  readonly #prefix: ManifestPrefix;
  readonly #manifest = new LevelManifest();
  readonly #fallback: SeekingIterator;
  readonly #options: IteratorOptions;
  /** Each run that has not ended is in one of these two lists. */
  readonly #unloadedRuns: LevelRun[] = [];
  readonly #loadedRuns: LevelRun[] = [];
  /** The manifest's highest sequence number, or -1 until the manifest has been read. */
  #lastSequence = -1;
  /** The key of the last entry, which hides the older entries of that key. */
  #lastVisitedKey: Buffer | null = null;
  #lastReturnedKey: Buffer | null = null;
  #usesFallback = false;

  constructor(
    level: SeekingLevel,
    prefix: ManifestPrefix,
    iterator: SeekingIterator,
    options: IteratorOptions,
  ) {
    this.#level = level;
    this.#prefix = prefix;
    this.#fallback = iterator;
    this.#options = options;
  }

  async nextv(count: number): Promise<Entry[]> {
    if (this.#usesFallback || this.#level.status !== "open") return this.#fallback.nextv(count);
    try {
      const entries = await this.#read(count);
      this.#lastReturnedKey = entries.at(-1)?.[0] ?? this.#lastReturnedKey;
      return entries;
    } catch (error) {
      await this.#requireMappable(error);
      this.#usesFallback = true;
      if (this.#lastReturnedKey !== null)
        this.#fallback.seek(Buffer.concat([this.#lastReturnedKey, Buffer.alloc(1)]));
      return this.#fallback.nextv(count);
    }
  }

  async close(): Promise<void> {
    this.#usesFallback = true;
    await this.#fallback.close();
  }

  /** Throws if a table is unreadable or cut short, because LevelDB maps its tables, and would die of SIGBUS there. */
  async #requireMappable(cause: unknown): Promise<void> {
    const { location } = this.#level;
    if (isUnreadable(cause)) throw cause;
    for (const { bytes, number } of this.#manifest.tables.values()) {
      const path = join(location, levelTableName(number));
      // A deleted table passes, because LevelDB may still have all of it mapped.
      const found = await sizeOf(path).catch(() => bytes);
      if (found < bytes) throw new StoreCorruptError(path, `${bytes} bytes`, String(found));
    }
  }

  async #listRuns(): Promise<void> {
    const manifest = this.#manifest;
    await readManifest(manifest, this.#prefix.path, this.#prefix.bytes);
    this.#lastSequence = manifest.lastSequence;
    for (const run of runsOf(manifest))
      this.#unloadedRuns.push(
        new LevelRun(run.map(({ number }) => join(this.#level.location, levelTableName(number)))),
      );
  }

  async #read(count: number): Promise<Entry[]> {
    if (this.#lastSequence < 0) await this.#listRuns();
    for (;;) {
      for (const run of this.#unloadedRuns.splice(0)) if (await run.load()) this.#loadedRuns.push(run);
      if (this.#loadedRuns.length === 0) return [];
      const entries = this.#take(count);
      if (entries.length > 0) return entries;
    }
  }

  /** Takes entries until there are enough, or a run must be loaded. */
  #take(count: number): Entry[] {
    const entries: Entry[] = [];
    const runs = this.#loadedRuns;
    for (let bytes = 0; entries.length < count && bytes <= this.#options.highWaterMarkBytes;) {
      let lowestRun = runs[0] as LevelRun;
      for (const run of runs) if (run !== lowestRun && run.entry.isBefore(lowestRun.entry)) lowestRun = run;
      const entry = this.#visit(lowestRun);
      if (entry !== null) {
        entries.push(entry);
        bytes += entry[0].length + entry[1].length;
      }
      if (lowestRun.advance()) continue;
      this.#unloadedRuns.push(...runs.splice(runs.indexOf(lowestRun), 1));
      break;
    }
    return entries;
  }

  /** Returns the run's current entry, or null if it is hidden by a newer one, a deletion, or outside the range. */
  #visit({ block, entry }: LevelRun): Entry | null {
    const { keyBytes } = entry;
    if (entry.sequence > this.#lastSequence) throw new RangeError("an entry that LevelDB has not written");
    const lastVisitedKey = this.#lastVisitedKey;
    if (
      lastVisitedKey !== null &&
      compareKeys(entry.key, 0, keyBytes, lastVisitedKey, 0, lastVisitedKey.length) === 0
    )
      return null;
    const key = Buffer.allocUnsafe(keyBytes);
    copyBytes(entry.key, 0, keyBytes, key, 0);
    this.#lastVisitedKey = key;
    const { gte, lt } = this.#options;
    if (!entry.isValue || compareKeys(key, 0, keyBytes, gte, 0, gte.length) < 0) return null;
    if (compareKeys(key, 0, keyBytes, lt, 0, lt.length) >= 0) return null;
    return [key, block.subarray(entry.valueFrom, entry.valueTo)];
  }
}
