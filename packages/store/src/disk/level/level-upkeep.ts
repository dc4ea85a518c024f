import { randomBytes } from "node:crypto";
import { stat } from "node:fs/promises";
import { join } from "node:path";
import { tunable } from "@raftkv/base";
import { StoreCorruptError, isError, messageOf } from "../../bytes/errors.js";
import { EMPTY_RANGE } from "../../record/record-keys.js";
import { nodeFileSystem } from "../file-system.js";
import type { GatedLevel } from "./gated-level.js";
import { manifestPath } from "../../leveldb/level-tables.js";
import type { KeySpan, LevelTables, Runs } from "../../leveldb/level-tables.js";
import { TABLES_MIN, planTableMerges } from "./small-tables.js";
import type { TableMerge } from "./small-tables.js";
import { TableReads } from "../../leveldb/table-reads.js";

const MIB = 1024 * 1024;
/**
 * LevelDB is reopened once its manifest and its text log (`LOG`) together exceed LOGS_BYTES_MAX plus LOGS_RATIO_MAX
 * times the size that a fresh manifest would have.
 */
const LOGS_BYTES_MAX = tunable(MIB / 2, [], "LevelDB's logs before a reopening");
const LOGS_RATIO_MAX = 8;
/** A table takes about this much in the manifest, beside its two keys. */
const LISTED_BYTES = 32;
/**
 * The next inspection waits one extra flush per this many tables, so its cost per flush does not grow with the store.
 */
const TABLES_PER_FLUSH = 64;
/** Every step flushes LevelDB's write buffer, and a failure for lack of space would stop the store (W12). */
const FREE_BYTES_MIN = 8 * MIB;
/** How often a read during a reopening lists the tables before a missing file counts as damage. */
const LISTINGS_MAX = 16;
/**
 * A span's bounds are truncated to this length. A bound may be a dummy key of an earlier `rewrite`, and would otherwise
 * grow with each one.
 */
const BOUND_BYTES_MAX = 64;

/**
 * Keeps LevelDB's files in proportion to its records (S20). Flushes cause two kinds of growth:
 * - Each leaves a table, which LevelDB never merges unless another overlaps it. This class merges small tables.
 * - Each extends the manifest and the text log, which start afresh only when LevelDB opens. This class reopens it.
 */
export class LevelUpkeep {
  readonly #level: GatedLevel;
  readonly #tables: LevelTables;
  #merges: TableMerge[] = [];
  #inspectAtFlushes = 0;

  constructor(level: GatedLevel, tables: LevelTables) {
    this.#level = level;
    this.#tables = tables;
  }

  get isDue(): boolean {
    return this.#merges.length > 0 || this.#level.flushes >= this.#inspectAtFlushes;
  }

  /**
   * Runs one planned merge. If there is none, it inspects the tables, plans merges, and reopens LevelDB if necessary.
   * Steps must not overlap each other, `rewrite`, or the closing of LevelDB.
   */
  async step(freeBytes: () => Promise<number>): Promise<void> {
    const hasSpaceFor = async (bytes: number): Promise<boolean> =>
      FREE_BYTES_MIN + 2 * bytes <= (await freeBytes());
    const merge = this.#merges.shift();
    if (merge !== undefined) {
      if (await hasSpaceFor(merge.bytes)) await this.rewrite(merge);
      return;
    }
    // LevelDB renames its text log to LOG.old when it opens. An earlier release may have let that grow for years.
    await nodeFileSystem.remove(join(this.#level.location, "LOG.old"));
    await this.#tables.follow();
    const runs = this.#tables.runs();
    this.#planMerges(runs);
    const freshBytes = freshManifestBytes(runs);
    const areLogsSmall = (await this.#logsBytes()) <= LOGS_BYTES_MAX + LOGS_RATIO_MAX * freshBytes;
    if (areLogsSmall) return;
    if (await hasSpaceFor(freshBytes)) await this.#level.reopen(this.#readerOfFiles());
  }

  #planMerges(runs: Runs): void {
    this.#merges = planTableMerges(runs);
    // Inspect again sooner if merges are planned, because they leave small tables and log lines of their own.
    const extraFlushes = this.#merges.length > 0 ? 0 : runs.flat().length / TABLES_PER_FLUSH;
    this.#inspectAtFlushes = this.#level.flushes + TABLES_MIN + extraFlushes;
  }

  /**
   * Makes LevelDB rewrite all tables in the span. It rewrites the deepest ones only where a newer table overlaps them,
   * so this method writes one, with the deletions of two keys that do not exist.
   */
  async rewrite({ largest, smallest }: KeySpan): Promise<void> {
    const start = unusedKeyNear(smallest, 0x00);
    const end = unusedKeyNear(largest, 0xff);
    // An older iterator keeps LevelDB from dropping the two deletions before they have reached the deepest level.
    const olderIterator = this.#level.iterator({
      gte: EMPTY_RANGE.start,
      lt: EMPTY_RANGE.end,
      reverse: false,
      highWaterMarkBytes: 1,
    });
    try {
      await this.#level.deleteIsolated([start, end]);
      await this.#level.compactRange(smallest.subarray(0, BOUND_BYTES_MAX), end);
    } finally {
      await olderIterator.close();
    }
  }

  async #logsBytes(): Promise<number> {
    const { location } = this.#level;
    const paths = [await manifestPath(location), join(location, "LOG")];
    const fileStats = await Promise.all(paths.map((path) => stat(path).catch(() => ({ size: 0 }))));
    return fileStats.reduce((sum, { size }) => sum + size, 0);
  }

  /**
   * Returns a `get` that reads the table files while LevelDB is closed. Nothing is written during a reopening, so any
   * list of tables made after its flush gives the same records.
   */
  #readerOfFiles(): (key: Buffer) => Buffer | undefined {
    const { location } = this.#level;
    const reads = new TableReads(location, MIB);
    let runs: Runs | null = null;
    return (key) => {
      for (let listings = 1; ; listings++) {
        try {
          if (runs === null) {
            this.#tables.followSync();
            runs = this.#tables.runs();
          }
          return reads.get(runs, key);
        } catch (cause) {
          // A compaction or the opening may have replaced the file.
          runs = null;
          const isGone = isError(cause) && "code" in cause && cause.code === "ENOENT";
          if (isGone && listings < LISTINGS_MAX) continue;
          const isDamage = isGone || cause instanceof RangeError;
          if (!isDamage) throw cause;
          throw new StoreCorruptError(location, "tables that can be read", messageOf(cause), { cause });
        }
      }
    };
  }
}

function freshManifestBytes(runs: Runs): number {
  let bytes = 0;
  for (const { smallest, largest } of runs.flat()) bytes += smallest.length + largest.length + LISTED_BYTES;
  return bytes;
}

/** Returns a dummy key next to `key`. Its suffix is random, because a user could write any predictable key (S7). */
function unusedKeyNear(key: Buffer, next: number): Buffer {
  return Buffer.concat([key.subarray(0, BOUND_BYTES_MAX), Buffer.of(next), randomBytes(16)]);
}
