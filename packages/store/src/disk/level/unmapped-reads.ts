import { performance } from "@raftkv/base/timers";
import { unsealed } from "../../check/checked-level.js";
import { isUnreadable } from "./level-failure.js";
import { ALL_CHANGES } from "../../record/record-keys.js";
import { LastPack, getChange } from "../packs/change-packs.js";
import type { DatabaseOptions, Records } from "../database.js";
import { LevelTables } from "../../leveldb/level-tables.js";
import type { Runs } from "../../leveldb/level-tables.js";
import { TableReads } from "../../leveldb/table-reads.js";

/** A smaller history is likely to stay in the kernel's cache, where LevelDB's mapped files are as fast. */
const MAPPED_BYTES_MAX = 1024 * 1024 * 1024;
/** The list of tables is renewed at most this often, and only while reads fail to find their change. */
const RENEW_MS = 5_000;

/**
 * Reads single changes directly from the table files of a large LevelDB. LevelDB maps its files, and on a page fault
 * the kernel reads up to a megabyte around it, which costs twenty times as much as the one block that is needed.
 *
 * This is only a shortcut. A change record is immutable once the store is open, so an outdated list of tables can only
 * cause a miss. After a miss the caller asks LevelDB, so damage is still detected on that path (S11, S13).
 */
export class UnmappedReads {
  readonly location: string;
  readonly #level: Pick<Records, "approximateSize">;
  readonly #options: Pick<DatabaseOptions, "blockCacheBytes" | "mappedBytesMax">;
  readonly #tables: LevelTables;
  readonly #reads: TableReads;
  /** The listed tables. While this is empty, as for a small history, every read is left to LevelDB. */
  #runs: Runs = [];
  #lastPack = new LastPack();
  #renewal: Promise<void> | null = null;
  #renewedMs = -Infinity;

  constructor(level: Records, options: Pick<DatabaseOptions, "blockCacheBytes" | "mappedBytesMax">) {
    this.location = level.location;
    this.#level = level;
    this.#options = options;
    this.#tables = new LevelTables(level.location);
    this.#reads = new TableReads(level.location, options.blockCacheBytes);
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

  /** Call this after a rollback, because the changes that it has undone may be written again with other values (S3). */
  async forget(): Promise<void> {
    await this.#renewal;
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
    const { mappedBytesMax = MAPPED_BYTES_MAX } = this.#options;
    const isLarge = (await this.#level.approximateSize(ALL_CHANGES.gte, ALL_CHANGES.lt)) > mappedBytesMax;
    if (isLarge) await this.#tables.follow();
    this.#runs = isLarge ? this.#tables.runs() : [];
  }
}
