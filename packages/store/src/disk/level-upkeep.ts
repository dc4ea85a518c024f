import { randomBytes } from "node:crypto";
import { stat } from "node:fs/promises";
import { join } from "node:path";
import { StoreCorruptError, isError, messageOf } from "../bytes/errors.js";
import { EMPTY_RANGE } from "../record/record-keys.js";
import { nodeFileSystem } from "./file-system.js";
import type { GatedLevel } from "./gated-level.js";
import { LevelTables, manifestPath } from "../leveldb/level-tables.js";
import type { KeySpan, Runs } from "../leveldb/level-tables.js";
import { TABLES_MIN, planTableMerges } from "./small-tables.js";
import type { TableMerge } from "./small-tables.js";
import { TableReads } from "../leveldb/table-reads.js";

const MIB = 1024 * 1024;
/** The manifest and the text log may take this much, plus a multiple of what a new manifest would take. */
const LOGS_BYTES_MAX = MIB / 2;
const LOGS_RATIO_MAX = 8;
/** A table takes about this much in the manifest, beside its two keys. */
const LISTED_BYTES = 32;
/** The tables are looked at again after one flush for this many of them, so a large store pays no more for each flush. */
const TABLES_PER_FLUSH = 64;
/** Every step flushes LevelDB's write buffer, and a failure for lack of space would stop the store (W12). */
const FREE_BYTES_MIN = 8 * MIB;
const LISTINGS_MAX = 16;
/** The bound of a span may be an unused key of an earlier merge, and would grow with each one. */
const BOUND_BYTES_MAX = 64;

/**
 * Keeps LevelDB's files in proportion to its records (S20). Each flush leaves a table, which LevelDB never merges unless
 * another overlaps it, and adds to the manifest and to the text log, which only an opening starts afresh.
 */
export class LevelUpkeep {
  readonly #level: GatedLevel;
  readonly #tables: LevelTables;
  #merges: TableMerge[] = [];
  #dueFlushes = 0;

  constructor(level: GatedLevel) {
    this.#level = level;
    this.#tables = new LevelTables(level.location);
  }

  get isDue(): boolean {
    return this.#merges.length > 0 || this.#level.flushes >= this.#dueFlushes;
  }

  /** Does a bounded piece of the work. Steps must not overlap each other, `rewrite`, or the closing of LevelDB. */
  async step(freeBytes: () => Promise<number>): Promise<void> {
    const hasRoomFor = async (bytes: number): Promise<boolean> =>
      FREE_BYTES_MIN + 2 * bytes <= (await freeBytes());
    const merge = this.#merges.shift();
    if (merge !== undefined) {
      if (await hasRoomFor(merge.bytes)) await this.rewrite(merge);
      return;
    }
    // An opening renames the text log, which an earlier release may have written for years.
    await nodeFileSystem.remove(join(this.#level.location, "LOG.old"));
    await this.#tables.follow();
    const runs = this.#tables.runs();
    const tables = runs.flat();
    this.#merges = planTableMerges(runs);
    // Many merges leave small tables and long logs of their own, and their flushes bring on the next look.
    this.#dueFlushes =
      this.#level.flushes + TABLES_MIN + (this.#merges.length > 0 ? 0 : tables.length / TABLES_PER_FLUSH);
    const listed = tables.reduce(
      (sum, { largest, smallest }) => sum + smallest.length + largest.length + LISTED_BYTES,
      0,
    );
    if ((await this.#logsBytes()) <= LOGS_BYTES_MAX + LOGS_RATIO_MAX * listed || !(await hasRoomFor(listed)))
      return;
    await this.#level.reopen(this.#readerOfFiles());
  }

  /**
   * Makes LevelDB rewrite all tables in the span. It rewrites the deepest ones only where a newer table overlaps them,
   * so this method writes one, with the deletions of two keys that do not exist.
   */
  async rewrite({ largest, smallest }: KeySpan): Promise<void> {
    const [start, end] = [unusedKeyNear(smallest, 0x00), unusedKeyNear(largest, 0xff)];
    // An older iterator keeps LevelDB from dropping the two deletions before they have reached the deepest level.
    const older = this.#level.iterator({
      gte: EMPTY_RANGE.start,
      lt: EMPTY_RANGE.end,
      reverse: false,
      highWaterMarkBytes: 1,
    });
    try {
      await this.#level.deleteIsolated([start, end]);
      await this.#level.compactRange(smallest.subarray(0, BOUND_BYTES_MAX), end);
    } finally {
      await older.close();
    }
  }

  async #logsBytes(): Promise<number> {
    const { location } = this.#level;
    const paths = [await manifestPath(location), join(location, "LOG")];
    const found = await Promise.all(paths.map((path) => stat(path).catch(() => ({ size: 0 }))));
    return found.reduce((sum, { size }) => sum + size, 0);
  }

  /** Nothing is written during a reopening, so every list of tables since its flush has the same records. */
  #readerOfFiles(): (key: Buffer) => Buffer | undefined {
    const { location } = this.#level;
    const reads = new TableReads(location, MIB);
    let runs: Runs | null = null;
    return (key) => {
      for (let listings = 1; ; listings++) {
        try {
          if (runs === null) this.#tables.followSync();
          return reads.get((runs ??= this.#tables.runs()), key);
        } catch (cause) {
          // A compaction or the opening may have replaced the file.
          runs = null;
          const isGone = isError(cause) && "code" in cause && cause.code === "ENOENT";
          if (isGone && listings < LISTINGS_MAX) continue;
          if (!isGone && !(cause instanceof RangeError)) throw cause;
          throw new StoreCorruptError(location, "tables that can be read", messageOf(cause), { cause });
        }
      }
    };
  }
}

/** The key's end is random, because any key that a user can know may exist (S7). */
function unusedKeyNear(key: Buffer, next: number): Buffer {
  return Buffer.concat([key.subarray(0, BOUND_BYTES_MAX), Buffer.of(next), randomBytes(16)]);
}
