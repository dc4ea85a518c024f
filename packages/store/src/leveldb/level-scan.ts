// LevelDB's binding takes three microseconds to hand over a record, which was two thirds of a snapshot's cost.
import { stat } from "node:fs/promises";
import { join } from "node:path";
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
  const worthBytes = Math.min(MANIFEST_BYTES_MAX, MIB + (await level.approximateSize(gte, lt)) / 8);
  if ((await sizeOf(path)) > worthBytes) return null;
  await level.compactRange(EMPTY_RANGE.start, EMPTY_RANGE.end);
  // LevelDB does not report a failed flush, but its logs show one.
  const [log, ...others] = (await nodeFileSystem.list(location)).filter((name) => name.endsWith(".log"));
  return log !== undefined && others.length === 0 && (await sizeOf(join(location, log))) === 0 ? path : null;
}

async function sizeOf(path: string): Promise<number> {
  return (await stat(path)).size;
}

/**
 * Merges the runs, and yields the newest entry of each key unless it is a deletion. LevelDB's iterator of the same
 * moment keeps the files alive. It takes over for good once a table cannot be read, so it judges every such damage.
 */
class LevelScan implements DatabaseIterator {
  readonly #level: SeekingLevel;
  readonly #prefix: ManifestPrefix;
  readonly #iterator: SeekingIterator;
  readonly #options: IteratorOptions;
  /** Each run that has not ended is in one of these two lists. */
  readonly #unloaded: LevelRun[] = [];
  readonly #loaded: LevelRun[] = [];
  /** Is negative until the manifest has been read. */
  #lastSequence = -1;
  /** The key of the last entry, which hides the older entries of that key. */
  #passed: Buffer | null = null;
  #returned: Buffer | null = null;
  #hasGivenUp = false;

  constructor(
    level: SeekingLevel,
    prefix: ManifestPrefix,
    iterator: SeekingIterator,
    options: IteratorOptions,
  ) {
    this.#level = level;
    this.#prefix = prefix;
    this.#iterator = iterator;
    this.#options = options;
  }

  async nextv(count: number): Promise<Entry[]> {
    if (this.#hasGivenUp || this.#level.status !== "open") return this.#iterator.nextv(count);
    try {
      const found = await this.#read(count);
      this.#returned = found.at(-1)?.[0] ?? this.#returned;
      return found;
    } catch {
      this.#hasGivenUp = true;
      if (this.#returned !== null) this.#iterator.seek(Buffer.concat([this.#returned, Buffer.alloc(1)]));
      return this.#iterator.nextv(count);
    }
  }

  async close(): Promise<void> {
    this.#hasGivenUp = true;
    await this.#iterator.close();
  }

  async #listRuns(): Promise<void> {
    const manifest = new LevelManifest();
    await readManifest(manifest, this.#prefix.path, this.#prefix.bytes);
    this.#lastSequence = manifest.lastSequence;
    for (const run of runsOf(manifest))
      this.#unloaded.push(
        new LevelRun(run.map(({ number }) => join(this.#level.location, levelTableName(number)))),
      );
  }

  async #read(count: number): Promise<Entry[]> {
    if (this.#lastSequence < 0) await this.#listRuns();
    for (;;) {
      for (const run of this.#unloaded.splice(0)) if (await run.load()) this.#loaded.push(run);
      if (this.#loaded.length === 0) return [];
      const found = this.#take(count);
      if (found.length > 0) return found;
    }
  }

  /** Takes entries until there are enough, or a run must be loaded. */
  #take(count: number): Entry[] {
    const found: Entry[] = [];
    const runs = this.#loaded;
    for (let bytes = 0; found.length < count && bytes <= this.#options.highWaterMarkBytes;) {
      let first = runs[0] as LevelRun;
      for (const run of runs) if (run !== first && run.entry.isBefore(first.entry)) first = run;
      const entry = this.#visible(first);
      if (entry !== null) {
        found.push(entry);
        bytes += entry[0].length + entry[1].length;
      }
      if (first.advance()) continue;
      this.#unloaded.push(...runs.splice(runs.indexOf(first), 1));
      break;
    }
    return found;
  }

  #visible({ block, entry }: LevelRun): Entry | null {
    const { keyBytes } = entry;
    if (entry.sequence > this.#lastSequence) throw new RangeError("an entry that LevelDB has not written");
    const passed = this.#passed;
    if (passed !== null && compareKeys(entry.key, 0, keyBytes, passed, 0, passed.length) === 0) return null;
    const key = Buffer.allocUnsafe(keyBytes);
    copyBytes(entry.key, 0, keyBytes, key, 0);
    this.#passed = key;
    const { gte, lt } = this.#options;
    if (!entry.isValue || compareKeys(key, 0, keyBytes, gte, 0, gte.length) < 0) return null;
    if (compareKeys(key, 0, keyBytes, lt, 0, lt.length) >= 0) return null;
    return [key, block.subarray(entry.valueFrom, entry.valueTo)];
  }
}
