import { performance } from "@raftkv/base/timers";
import { unsealed } from "../../check/checked-level.js";
import { isUnreadable } from "./level-failure.js";
import { LastPack, getChange } from "../packs/change-packs.js";
import { startOfRead } from "../packs/change-cursor.js";
import { MergedRuns } from "../../leveldb/merged-runs.js";
import type { RecordCursor } from "../../record/record-cursor.js";
import type { DatabaseOptions, IteratorOptions } from "../database.js";
import type { LevelTables, Runs } from "../../leveldb/level-tables.js";
import { TableReads } from "../../leveldb/table-reads.js";

/** LevelDB keeps this many tables mapped, which is its minimum. Their pages count as the node's memory. */
export const MAPPED_TABLES_MAX = 64;
/** The list of tables is renewed at most this often, and only while reads fail to find their change. */
const RENEW_MS = 5_000;

/**
 * Reads single changes directly from the table files of a large LevelDB. LevelDB would have to map a file for most
 * reads, and on a page fault the kernel reads up to a megabyte, which costs twenty times as much as the needed block.
 *
 * This is only a shortcut. A change record is immutable once the store is open, so an outdated list of tables can only
 * cause a miss. After a miss the caller asks LevelDB, so damage is still detected on that path (S11, S13).
 */
export class UnmappedReads {
  readonly location: string;
  readonly #options: DatabaseOptions;
  readonly #tables: LevelTables;
  readonly #reads: TableReads;
  /** The listed tables. While this is empty, as for a small history, every read is left to LevelDB. */
  #runs: Runs = [];
  #lastPack = new LastPack();
  #renewal: Promise<void> | null = null;
  #renewedMs = -Infinity;

  constructor(location: string, tables: LevelTables, options: DatabaseOptions) {
    this.location = location;
    this.#options = options;
    this.#tables = tables;
    this.#reads = new TableReads(location, options.blockCacheBytes, options.openTablesMax);
  }

  /** Returns the change with this key, or undefined if LevelDB must be asked. */
  change(key: Buffer): Buffer | undefined {
    try {
      const record = this.#runs.length === 0 ? undefined : getChange(this, key, this.#lastPack);
      if (record !== undefined) return record;
    } catch (error) {
      // LevelDB is asked instead if a table is gone or damaged. An unreadable one would kill it with SIGBUS.
      if (isUnreadable(error)) throw error;
    }
    const nowMs = performance.now();
    if (this.#renewal !== null || nowMs - this.#renewedMs < RENEW_MS) return undefined;
    this.#renewedMs = nowMs;
    this.#renewal = this.#renew()
      .catch(() => void (this.#runs = []))
      .finally(() => (this.#renewal = null));
    return undefined;
  }

  /** Opens a cursor over the tables' records that a `ChangeCursor` needs for a range, however small the history is. */
  async records(options: IteratorOptions): Promise<RecordCursor> {
    await this.#tables.follow();
    const runs = this.#tables.runs();
    const gte = startOfRead({ getSync: (key) => this.#reads.get(runs, key) }, options.gte);
    return new MergedRuns(this.location, runs, this.#tables.manifest.lastSequence, { ...options, gte });
  }

  /** Call this after a rollback, because the changes that it has undone may be written again with other values (S3). */
  async forget(): Promise<void> {
    await this.#renewal;
    this.#reads.close();
    this.#runs = [];
    this.#lastPack = new LastPack();
    this.#renewedMs = -Infinity;
  }

  /**
   * Looks a key up for `getChange`, as LevelDB would have done when the tables were listed. A record with a wrong
   * checksum counts as missing. @throws if a table cannot be read.
   */
  getSync(key: Buffer): Buffer | undefined {
    const stored = this.#reads.get(this.#runs, key);
    return stored === undefined ? undefined : (unsealed(key, stored) ?? undefined);
  }

  async #renew(): Promise<void> {
    const { mappedBytesMax = Infinity } = this.#options;
    await this.#tables.follow();
    const tables = [...this.#tables.manifest.tables.values()];
    const isLarge =
      tables.length > MAPPED_TABLES_MAX || tables.reduce((sum, { bytes }) => sum + bytes, 0) > mappedBytesMax;
    this.#runs = isLarge ? this.#tables.runs() : [];
  }
}
