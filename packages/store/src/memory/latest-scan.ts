import type { Database, LatestRecords } from "../disk/database.js";
import type { History } from "../read/history.js";
import type { KeyRange } from "../bytes/key-range.js";
import { RecordHeader, damaged, decodeRecord } from "../record/record.js";
import { LATEST_PREFIX_BYTES, latestIn } from "../record/record-keys.js";
import { isTimeLeft, scanTurn } from "../read/scan-turns.js";
import { compareKeys } from "../tables/key-order.js";
import type { Unsettled } from "./unsettled.js";
import type { UnsettledScan } from "./unsettled-scan.js";
import type { Version } from "../record/version.js";
import type { WriteQueue } from "../disk/write-queue.js";

/** Keys that a scan goes on by in one step, at most. */
const KEYS_PER_STEP = 256;
/** After so many it is looked whether there is time left in this turn of the event loop: where their values must be looked up in LevelDB, each takes as long as fifty others (C5). */
const KEYS_PER_LOOK = 16;

export type Order = "ascending" | "descending";

/** Where scans read. */
export interface ScanSource {
  readonly database: Database;
  readonly queue: WriteQueue;
  readonly unsettled: Unsettled;
  readonly history: History;
}

export interface ScanOptions {
  readonly order?: Order | undefined;
  /** About so many are taken of it: fewer are read at first where that is few. */
  readonly keysWanted?: number | undefined;
  /** For an entry that is to be applied: it waits for no other scan. */
  readonly isForEntry?: boolean;
}

/** A key, and the record of its latest version behind it, as ranges of bytes. One object is filled again and again, so that a scan leaves nothing behind. */
export class ScannedKey {
  bytes: Buffer = Buffer.alloc(0);
  keyFrom = 0;
  keyTo = 0;
  to = 0;
  /** Memory holds these bytes in any case; others were read with much else, and whoever keeps something of them copies it (C7). */
  isHeld = false;
  /** Of a deletion as well. */
  readonly header = new RecordHeader();
  readonly #directory: string;

  /** `directory` is named when a record is damaged. */
  constructor(directory: string) {
    this.#directory = directory;
  }

  /** @throws {StoreCorruptError} the bytes in [keyTo, to) are no record. */
  read(bytes: Buffer, keyFrom: number, keyTo: number, to: number): void {
    this.bytes = bytes;
    this.keyFrom = keyFrom;
    this.keyTo = keyTo;
    this.to = to;
    const fault = this.header.read(bytes, keyTo, to);
    if (fault !== null) throw damaged(this.#directory, bytes.toString("latin1", keyFrom, keyTo), fault);
  }

  /** A copy. */
  get key(): Buffer {
    return Buffer.from(this.bytes.subarray(this.keyFrom, this.keyTo));
  }

  get latest(): Version {
    const { bytes, isHeld, keyFrom, keyTo, to } = this;
    const name = bytes.toString("latin1", keyFrom, keyTo);
    if (isHeld) return decodeRecord(name, bytes, this.#directory, keyTo, to);
    return decodeRecord(name, Buffer.from(bytes.subarray(keyTo, to)), this.#directory);
  }
}

/**
 * The keys in a range, each with its latest version as of when the scan was created or with a later one: that of the tables as of then, under what was not
 * settled yet. Nothing has to be written out first. Whoever wants that moment goes back to its revision (see `History`), and
 * passes over the keys that are newer.
 *
 *     while (await scan.goOn()) for (; scan.isAtKey; scan.advance()) …
 */
export class LatestScan {
  readonly at: ScannedKey;
  /** `at` tells of the next key. Otherwise `goOn` is to be awaited. */
  isAtKey = false;
  readonly #records: LatestRecords;
  readonly #sign: 1 | -1;
  readonly #unsettled: UnsettledScan;
  readonly #isForEntry: boolean;
  /** Keys that this step may still go on by, removed ones among them. */
  #left = 0;
  /** When so many are left it is looked whether there is time. */
  #lookAt = 0;
  /** How long it waited for its turn, in ms. */
  waitedMs = 0;
  #hasEnded = false;

  constructor(source: ScanSource, range: KeyRange, options: ScanOptions = {}) {
    const { isForEntry = false, keysWanted = Infinity, order = "ascending" } = options;
    const { database, unsettled } = source;
    this.#isForEntry = isForEntry;
    const reverse = order === "descending";
    this.at = new ScannedKey(database.location);
    this.#sign = reverse ? -1 : 1;
    this.#records = database.latest({ ...latestIn(range), reverse, isLong: keysWanted > KEYS_PER_STEP });
    this.#unsettled = unsettled.scan(range, order);
  }

  /** Comes to the next key, and `advance` to up to `keysMax` of them in all, as long as there is time in this turn; false at the end. */
  async goOn(keysMax = KEYS_PER_STEP): Promise<boolean> {
    while (!this.#hasEnded) {
      if (!this.#records.isLoaded) await this.#records.load();
      // Whoever reads one small range after the other would never let anything else happen where all of it is in memory (C5).
      if (!isTimeLeft()) await this.#wait();
      this.#left = keysMax;
      this.#lookAt = keysMax - KEYS_PER_LOOK;
      this.#step();
      if (this.isAtKey) return true;
    }
    return false;
  }

  advance(): void {
    this.#left -= 1;
    this.isAtKey = false;
    if (this.#left <= 0) return;
    if (this.#left <= this.#lookAt) {
      this.#lookAt = this.#left - KEYS_PER_LOOK;
      if (!isTimeLeft()) return;
    }
    this.#step();
  }

  async #wait(): Promise<void> {
    const fromMs = performance.now();
    await scanTurn(this.#isForEntry);
    this.waitedMs += performance.now() - fromMs;
  }

  async close(): Promise<void> {
    await this.#records.close();
  }

  /** Comes to the lesser of the two sources' next keys in the order of the scan; where they are one, memory is newer. */
  #step(): void {
    const records = this.#records;
    this.isAtKey = false;
    for (; records.isLoaded && this.#left > 0; records.advance()) {
      const record = records.current;
      const unsettled = this.#unsettled.head();
      this.#hasEnded = record === null && unsettled === null;
      if (this.#hasEnded) return;
      const order = this.#orderOf(record, unsettled);
      if (order >= 0 && unsettled !== null) {
        const { bytes, headerFrom, keyFrom, to } = unsettled;
        this.at.read(bytes, keyFrom, headerFrom, to);
        this.at.isHeld = true;
        if (order === 0) records.advance();
        this.#unsettled.pass();
        this.isAtKey = true;
        return;
      }
      if (record === null || record.place.isRemoval) {
        this.#left -= 1;
        continue;
      }
      const { keyFrom, keyTo, to } = record.place;
      this.at.read(record.bytes, keyFrom + LATEST_PREFIX_BYTES, keyTo, to);
      this.at.isHeld = false;
      records.advance();
      this.isAtKey = true;
      return;
    }
  }

  /** Below 0: the record comes first. */
  #orderOf(record: LatestRecords["current"], unsettled: ReturnType<UnsettledScan["head"]>): number {
    if (record === null) return 1;
    if (unsettled === null) return -1;
    const { keyFrom, keyTo } = record.place;
    return (
      this.#sign *
      compareKeys(
        record.bytes,
        keyFrom + LATEST_PREFIX_BYTES,
        keyTo,
        unsettled.bytes,
        unsettled.keyFrom,
        unsettled.headerFrom,
      )
    );
  }
}
