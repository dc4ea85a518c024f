import type { Database, DatabaseIterator } from "../disk/database.js";
import { encodeLatest } from "../record/record.js";
import { ATTACHED, CHANGE, LATEST, latestKey } from "../record/record-keys.js";
import type { Unsettled } from "../memory/unsettled.js";
import type { Version } from "../record/version.js";

/** What a snapshot carries: all kinds of records but the barrier, which says nothing (see record-keys.ts). */
const KINDS: readonly number[] = [ATTACHED, CHANGE, LATEST];

/** From the first to the last kind; the barrier lies in between and is passed over. */
const RECORD_RANGE = {
  gte: Buffer.from([Math.min(...KINDS)]),
  lt: Buffer.from([Math.max(...KINDS) + 1]),
} as const;

export function travels(key: Buffer): boolean {
  return KINDS.includes(key[0] ?? 0);
}

type SnapshotRecord = [key: Buffer, record: Buffer];

export interface SnapshotSource {
  readonly database: Database;
  readonly unsettled: Unsettled;
  readonly inlineValueBytesMax: number;
}

/**
 * All records of the moment at which it is created, in order: those of LevelDB, and in place of the `L` records that it has
 * not got, what they will be. `L` records are the last kind.
 */
export class SnapshotRecords {
  readonly #iterator: DatabaseIterator;
  readonly #bytesMax: number;
  readonly #inlineValueBytesMax: number;
  readonly #unsettled: Iterator<Version, void, void>;
  #nextUnsettled: Version | null;
  #read: SnapshotRecord[] = [];
  #readAt = 0;
  #readEnded = false;

  /** A single call of `next` gives about `bytesMax`, or one larger record. */
  constructor({ database, unsettled, inlineValueBytesMax }: SnapshotSource, bytesMax: number) {
    this.#iterator = database.iterator({ ...RECORD_RANGE, reverse: false, highWaterMarkBytes: bytesMax });
    this.#bytesMax = bytesMax;
    this.#unsettled = unsettled.captured();
    this.#nextUnsettled = this.#unsettled.next().value ?? null;
    this.#inlineValueBytesMax = inlineValueBytesMax;
  }

  /** The next records, at most `max`; none at the end. */
  async next(max: number): Promise<SnapshotRecord[]> {
    const records: SnapshotRecord[] = [];
    for (let bytes = 0; records.length < max && bytes < this.#bytesMax;) {
      while (!this.#readEnded && this.#readAt === this.#read.length) {
        const read = await this.#iterator.nextv(max);
        this.#read = read.filter(([key]) => travels(key));
        this.#readAt = 0;
        this.#readEnded = read.length === 0;
      }
      const next = this.#next();
      if (next === null) break;
      records.push(next);
      bytes += next[0].length + next[1].length;
    }
    return records;
  }

  async close(): Promise<void> {
    await this.#iterator.close();
  }

  /** The lesser of the two sources' next records; where they are of one key, memory is newer. */
  #next(): SnapshotRecord | null {
    const record = this.#read[this.#readAt];
    const unsettled = this.#nextUnsettled;
    if (unsettled === null || (record !== undefined && record[0][0] !== LATEST)) {
      this.#readAt += 1;
      return record ?? null;
    }
    const name = record?.[0].toString("latin1", 1);
    if (record !== undefined && name !== undefined && name < unsettled.key) {
      this.#readAt += 1;
      return record;
    }
    if (name === unsettled.key) this.#readAt += 1;
    this.#nextUnsettled = this.#unsettled.next().value ?? null;
    const key = latestKey(Buffer.from(unsettled.key, "latin1"));
    return [key, encodeLatest(unsettled, this.#inlineValueBytesMax)];
  }
}
