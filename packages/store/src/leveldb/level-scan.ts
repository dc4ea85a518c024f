// Reads all of LevelDB at one moment, for snapshots.
import { stat } from "node:fs/promises";
import { join } from "node:path";
import { StoreCorruptError } from "../bytes/errors.js";
import { isUnreadable } from "../disk/level/level-failure.js";
import { LevelManifest, levelTableName } from "./level-manifest.js";
import { EMPTY_RANGE } from "../record/record-keys.js";
import { cursorOver } from "../record/record-cursor.js";
import type { RecordCursor, RecordRef } from "../record/record-cursor.js";
import type { DatabaseIterator, IteratorOptions, LevelDatabase } from "../disk/database.js";
import { nodeFileSystem } from "../disk/file-system.js";
import { manifestPath, readManifest, runsOf } from "./level-tables.js";
import { MergedRuns } from "./merged-runs.js";

const MIB = 1024 * 1024;
/** A flush that fails for lack of space would stop the store, and a full disk must not prevent a backup (S13). */
const FREE_BYTES_MIN = 256 * MIB;
/** The receiver of a snapshot hears nothing while the manifest is parsed, so that must not take long. */
const MANIFEST_BYTES_MAX = 64 * MIB;
const ITERATED_PER_READ = 4_096;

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
 * may be in progress until the call resolves.
 */
export async function scanLevel(level: LevelDatabase, options: IteratorOptions): Promise<RecordCursor> {
  const path = await flushAll(level, options).catch(() => null);
  const iterator = level.iterator(options);
  // The iterator comes first, because it keeps alive the tables that a compaction may replace meanwhile.
  const bytes = path === null ? null : await sizeOf(path).catch(() => null);
  if (path === null || bytes === null) return cursorOver(iterator, () => ITERATED_PER_READ);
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
 * `#iterator` is LevelDB's own iterator of the same moment, which keeps the files from being deleted. If a table cannot
 * be parsed, that iterator takes over for good, so LevelDB decides whether the table is damaged.
 */
class LevelScan implements RecordCursor {
  readonly #level: SeekingLevel;
  readonly #prefix: ManifestPrefix;
  readonly #manifest = new LevelManifest();
  readonly #iterator: SeekingIterator;
  readonly #options: IteratorOptions;
  #tables: MergedRuns | null = null;
  #fallback: RecordCursor | null = null;
  /** What `#tables.next` has thrown, for the next `load` to deal with. */
  #failure: { readonly error: unknown } | null = null;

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

  next(): RecordRef | null {
    if (this.#fallback !== null) return this.#fallback.next();
    try {
      return this.#failure === null ? (this.#tables?.next() ?? null) : null;
    } catch (error) {
      this.#failure = { error };
      return null;
    }
  }

  async load(): Promise<boolean> {
    if (this.#fallback !== null) return this.#fallback.load();
    try {
      if (this.#failure !== null) throw this.#failure.error;
      if (this.#tables === null) await readManifest(this.#manifest, this.#prefix.path, this.#prefix.bytes);
      this.#tables ??= new MergedRuns(
        this.#level.location,
        runsOf(this.#manifest),
        this.#manifest.lastSequence,
        this.#options,
      );
      // A closed LevelDB no longer keeps the files. Its iterator throws the right error.
      if (this.#level.status === "open") return await this.#tables.load();
    } catch (error) {
      await this.#requireMappable(error);
    }
    const lastKey = this.#tables?.last.key;
    if (lastKey && lastKey.compare(this.#options.gte) >= 0)
      this.#iterator.seek(Buffer.concat([lastKey, Buffer.alloc(1)]));
    this.#fallback = cursorOver(this.#iterator, () => ITERATED_PER_READ);
    return this.#fallback.load();
  }

  close(): Promise<void> {
    return this.#iterator.close();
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
}
