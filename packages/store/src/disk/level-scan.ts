// LevelDB's binding takes three microseconds to hand over a record, which was two thirds of a snapshot's cost.
import { stat } from "node:fs/promises";
import { join } from "node:path";
import { levelTableName } from "../check/level-manifest.js";
import { EMPTY_RANGE } from "../record/record-keys.js";
import { copyBytes } from "../tables/entries.js";
import { compareKeys } from "../tables/key-order.js";
import type { DatabaseIterator, IteratorOptions, LevelDatabase } from "./database.js";
import { nodeFileSystem } from "./file-system.js";
import { LevelRun } from "./level-run.js";

/** A flush that fails for lack of space would stop the store, and a full disk must not prevent a backup (S13). */
const FREE_BYTES_MIN = 256 * 1024 * 1024;

type Entry = [key: Buffer, value: Buffer];

interface SeekingIterator extends DatabaseIterator {
  seek(key: Buffer): void;
}

/** The calls of `level` that only a scan needs. */
interface ListingLevel extends LevelDatabase {
  readonly status: string;
  iterator(options: IteratorOptions): SeekingIterator;
  getProperty(name: "leveldb.sstables"): string;
}

/**
 * Returns the same records as `level.iterator`, in ascending order, but reads them from the table files (S18). No write
 * may be in progress until the call resolves. The range should span most of LevelDB, because all tables are read.
 */
export async function scanLevel(level: LevelDatabase, options: IteratorOptions): Promise<DatabaseIterator> {
  if (!(await flushAll(level).catch(() => false))) return level.iterator(options);
  const listing = level as ListingLevel;
  const iterator = listing.iterator(options);
  try {
    return new LevelScan(listing, iterator, options);
  } catch {
    // With very long keys, the list may be too long for a string.
    return iterator;
  }
}

/** Returns whether the tables now hold every record. LevelDB does not report a failed flush, but its logs show one. */
async function flushAll(level: LevelDatabase): Promise<boolean> {
  const { location } = level;
  if ((await nodeFileSystem.freeBytes(location)) < FREE_BYTES_MIN) return false;
  await level.compactRange(EMPTY_RANGE.start, EMPTY_RANGE.end);
  const [log, ...others] = (await nodeFileSystem.list(location)).filter((name) => name.endsWith(".log"));
  return log !== undefined && others.length === 0 && (await stat(join(location, log))).size === 0;
}

/**
 * Parses LevelDB's list of its tables (`Version::DebugString`), in which the keys are escaped. The tables of level 0
 * may overlap. Each other level is one run, and is listed in key order.
 */
function runsOf(location: string, listed: string): LevelRun[] {
  const [newest = [], ...levels] = listed
    .split(/^--- level \d+ ---$/m)
    .slice(1)
    .map((lines) =>
      Array.from(lines.matchAll(/^ (\d+):/gm), (found) => join(location, levelTableName(Number(found[1])))),
    );
  return [...newest.map((path) => [path]), ...levels].map((paths) => new LevelRun(paths));
}

/**
 * Merges the runs, and yields the newest entry of each key unless it is a deletion. LevelDB's iterator of the same
 * moment keeps the files alive. It takes over for good once a table cannot be read, so it judges every such damage.
 */
class LevelScan implements DatabaseIterator {
  readonly #level: ListingLevel;
  readonly #iterator: SeekingIterator;
  readonly #options: IteratorOptions;
  /** Each run that has not ended is in one of these two lists. */
  readonly #unloaded: LevelRun[];
  readonly #loaded: LevelRun[] = [];
  /** The key of the last entry, which hides the older entries of that key. */
  #passed: Buffer | null = null;
  #returned: Buffer | null = null;
  #hasGivenUp = false;

  constructor(level: ListingLevel, iterator: SeekingIterator, options: IteratorOptions) {
    this.#level = level;
    this.#unloaded = runsOf(level.location, level.getProperty("leveldb.sstables"));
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

  async #read(count: number): Promise<Entry[]> {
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
