import type { Random } from "@raftkv/node/internal/random";
import type { Attachment } from "./inodes.js";

/** The probability that LevelDB starts a new log file before a batch. In reality it does so when its memtable is full. */
const NEW_LOG_CHANCE = 0.1;

/** Keys are strings in latin1, which sort as their bytes do. */
export type LevelRecord = readonly [key: string, value: Buffer];
/** A null value deletes the key. */
export type LevelBatch = readonly (readonly [key: string, value: Buffer | null])[];

interface LogFile {
  readonly batches: LevelBatch[];
  /** The number of batches that are synced. */
  synced: number;
}

/**
 * The contents of one LevelDB, and what a power loss leaves of them. A sync covers only the current log file, so a power
 * loss can drop early batches and keep later ones (S1).
 */
export class LevelRecords implements Attachment {
  /** All records in key order. */
  records: LevelRecord[] = [];
  size = 0;
  #flushed: LevelRecord[] = [];
  #logs: LogFile[] = [];

  /** Returns the index of the first record at or after `key`. */
  indexOf(key: string): number {
    let low = 0;
    let high = this.records.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.records[middle] as LevelRecord)[0] < key) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  get(key: string): Buffer | undefined {
    const record = this.records[this.indexOf(key)];
    return record?.[0] === key ? record[1] : undefined;
  }

  range(from: string, to: string): LevelRecord[] {
    return this.records.slice(this.indexOf(from), this.indexOf(to));
  }

  write(batch: LevelBatch, isSynced: boolean, random: Random): void {
    let log = this.#logs.at(-1);
    if (log === undefined || random.chance(NEW_LOG_CHANCE))
      this.#logs.push((log = { batches: [], synced: 0 }));
    log.batches.push(batch);
    if (isSynced) log.synced = log.batches.length;
    this.#apply(batch);
  }

  /** Makes everything durable, as writing the memtable to a table does. */
  flush(): void {
    if (this.#logs.length > 0) this.#flushed = this.records.slice();
    this.#logs = [];
  }

  /** Returns the flushed records as the bytes of a file. */
  encode(): Buffer {
    return Buffer.from(JSON.stringify(this.#flushed.map(([key, value]) => [key, value.toString("base64")])));
  }

  static decode(file: Buffer): LevelRecords {
    const level = new LevelRecords();
    const records = JSON.parse(file.toString()) as [string, string][];
    level.records = records.map(([key, value]) => [key, Buffer.from(value, "base64")]);
    level.#flushed = level.records.slice();
    level.size = bytesOf(level.records);
    return level;
  }

  losePower(random: Random): void {
    this.records = this.#flushed.slice();
    this.size = bytesOf(this.records);
    for (const { batches, synced } of this.#logs)
      for (const batch of batches.slice(0, random.between(synced, batches.length))) this.#apply(batch);
    this.flush();
  }

  #apply(batch: LevelBatch): void {
    for (const [key, value] of batch) {
      const at = this.indexOf(key);
      const count = this.records[at]?.[0] === key ? 1 : 0;
      const old =
        value === null ? this.records.splice(at, count) : this.records.splice(at, count, [key, value]);
      this.size += (value === null ? 0 : key.length + value.length) - bytesOf(old);
    }
  }
}

export function bytesOf(records: readonly LevelRecord[]): number {
  return records.reduce((bytes, [key, value]) => bytes + key.length + value.length, 0);
}
