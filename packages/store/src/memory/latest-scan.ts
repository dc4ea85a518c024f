import { performance } from "@raftkv/base/timers";
import type { KeyRange } from "@raftkv/base";
import type { ChangeRef } from "../record/change-ref.js";
import type { Database, LatestRecords } from "../disk/database.js";
import type { History } from "../read/history.js";
import { LATEST_PREFIX_BYTES, latestIn } from "../record/record-keys.js";
import { isTimeLeft, scanTurn } from "../read/scan-turns.js";
import { compareKeys } from "../tables/key-order.js";
import type { EntryFiller } from "../tables/merge-tables.js";
import type { Memtables } from "./memtable.js";
import type { MemtableScan, Order } from "./memtable-scan.js";
import type { WriteQueue } from "../disk/write-queue.js";
import { ScannedKey } from "./scanned-key.js";

/** A scan runs in synchronous steps and may yield between them. A step visits at most this many keys. */
const KEYS_PER_STEP = 256;
/** A step checks the clock after this many keys (C5). A key limit alone is not enough, as key costs vary 50-fold. */
const KEYS_PER_CLOCK_CHECK = 16;

type TableRecord = NonNullable<LatestRecords["current"]>;

export interface ScanSource {
  readonly database: Database;
  readonly queue: WriteQueue;
  readonly memtables: Memtables;
  readonly history: History;
}

export interface ScanOptions {
  readonly order?: Order | undefined;
  /** The expected number of keys. A small number makes the first read small. */
  readonly keysWanted?: number | undefined;
  /** True if applying a log entry depends on this scan, which then has priority over other scans. */
  readonly isForEntry?: boolean;
  /** The scan may leave out the keys that were deleted by this revision (S21). */
  readonly liveAt?: number;
}

/**
 * Scans the keys in a range by merging the memtables with the tables. Each key comes with the version that was its
 * latest when the scan began, or with a newer version. To read at one revision, the caller steps back with `History`.
 *
 *     while (await scan.nextStep()) for (; scan.isAtKey; scan.advance()) …
 */
export class LatestScan {
  readonly at: ScannedKey;
  /** True if `at` holds the next key. Otherwise the caller must await `nextStep`. */
  isAtKey = false;
  readonly #tableRecords: LatestRecords;
  readonly #sign: 1 | -1;
  readonly #memtableScan: MemtableScan;
  readonly #isForEntry: boolean;
  /** The number of keys that this step may still visit, including removed ones. */
  #keysLeft = 0;
  /** The scan checks the clock when `#keysLeft` falls to this value. */
  #checkClockAt = 0;
  /** The total time that the scan has waited for its turns. */
  waitedMs = 0;
  #hasEnded = false;
  readonly #source: ScanSource;
  /** The number of deletions visited in the memtables. `close` reports it, since many of them call for a flush. */
  #deletionsInMemory = 0;

  constructor(source: ScanSource, range: KeyRange, options: ScanOptions = {}) {
    const { isForEntry = false, keysWanted = Infinity, liveAt, order = "ascending" } = options;
    const { database, memtables } = source;
    this.#isForEntry = isForEntry;
    const reverse = order === "descending";
    this.at = new ScannedKey(database.location);
    this.#sign = reverse ? -1 : 1;
    this.#tableRecords = database.latest({
      ...latestIn(range),
      reverse,
      isLong: keysWanted > KEYS_PER_STEP,
      liveAt,
    });
    this.#source = source;
    this.#memtableScan = memtables.scan(range, order);
  }

  /**
   * Starts a step at the next key, or returns false at the end of the range. `advance` then visits up to `keysMax`
   * keys, or fewer if the time slice runs out.
   */
  async nextStep(keysMax = KEYS_PER_STEP): Promise<boolean> {
    while (!this.#hasEnded) {
      if (!this.#tableRecords.isLoaded) await this.#tableRecords.load();
      // Without this check, a loop over small in-memory ranges would never yield to the event loop (C5).
      if (!isTimeLeft()) await this.nextTurn();
      this.#keysLeft = keysMax;
      this.#checkClockAt = keysMax - KEYS_PER_CLOCK_CHECK;
      this.#moveToNextKey();
      if (this.isAtKey) return true;
    }
    return false;
  }

  advance(): void {
    this.#keysLeft -= 1;
    this.isAtKey = false;
    if (this.#keysLeft <= 0) return;
    if (this.#keysLeft <= this.#checkClockAt) {
      this.#checkClockAt = this.#keysLeft - KEYS_PER_CLOCK_CHECK;
      if (!isTimeLeft()) return;
    }
    this.#moveToNextKey();
  }

  /** Ends the step at this key, which the caller has dealt with. */
  endStep(): void {
    this.isAtKey = false;
  }

  async nextTurn(): Promise<void> {
    const fromMs = performance.now();
    await scanTurn(this.#isForEntry);
    this.waitedMs += performance.now() - fromMs;
  }

  /** Reports how many values the caller fetched from the history, so that a merge may copy them into the tables. */
  lookedUp(values: number, filler: EntryFiller): void {
    this.#tableRecords.lookedUp?.(values, filler);
  }

  async close(): Promise<void> {
    this.#source.memtables.passedDeletions(this.#deletionsInMemory);
    await this.#tableRecords.close();
  }

  /**
   * Moves to the next key in the tables or the memtables. If both have the key, the memtable's version wins. The scan
   * stops at a deletion (version 0) too, but skips a "removal", which marks a key that has been garbage-collected.
   */
  #moveToNextKey(): void {
    const records = this.#tableRecords;
    this.isAtKey = false;
    while (records.isLoaded && this.#keysLeft > 0) {
      const record = records.current;
      const inMemory = this.#memtableScan.head();
      this.#hasEnded = record === null && inMemory === null;
      if (this.#hasEnded) return;
      const order = this.#orderOf(record, inMemory);
      if (inMemory !== null && order >= 0) {
        this.#stopInMemory(inMemory);
        if (order === 0) records.advance();
        this.#memtableScan.pass();
        return;
      }
      if (record !== null && !record.offsets.isRemoval) {
        this.#stopInTables(record);
        records.advance();
        return;
      }
      this.#keysLeft -= 1;
      records.advance();
    }
  }

  #stopInMemory({ bytes, keyFrom, headerFrom, to }: ChangeRef): void {
    this.at.read(bytes, keyFrom, headerFrom, to);
    this.at.isHeld = true;
    if (this.at.header.version === 0) this.#deletionsInMemory += 1;
    this.isAtKey = true;
  }

  #stopInTables({ bytes, offsets }: TableRecord): void {
    this.at.read(bytes, offsets.keyFrom + LATEST_PREFIX_BYTES, offsets.keyTo, offsets.to);
    this.at.isHeld = false;
    this.isAtKey = true;
  }

  /** Returns a negative number if the table record comes first in scan order. */
  #orderOf(record: TableRecord | null, inMemory: ChangeRef | null): number {
    if (record === null) return 1;
    if (inMemory === null) return -1;
    const { bytes, offsets } = record;
    const { keyFrom, headerFrom } = inMemory;
    const userKeyFrom = offsets.keyFrom + LATEST_PREFIX_BYTES;
    return this.#sign * compareKeys(bytes, userKeyFrom, offsets.keyTo, inMemory.bytes, keyFrom, headerFrom);
  }
}
