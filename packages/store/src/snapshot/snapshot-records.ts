import type { Database, DatabaseIterator } from "../disk/database.js";
import type { EmptyRevisions } from "../check/empty-revisions.js";
import { RecordsAudit } from "../check/records-audit.js";
import type { Position } from "../record/position.js";
import { FOLLOWED, encodeLatest, withoutStamp } from "../record/record.js";
import { ATTACHED, CHANGE, LATEST, latestKey } from "../record/record-keys.js";
import type { Memtables } from "../memory/memtable.js";
import type { Version } from "../record/version.js";

const KINDS: readonly number[] = [ATTACHED, CHANGE, LATEST];

/** This range also contains `BARRIER_KEY`, which `isSnapshotKey` filters out. */
const RECORD_RANGE = {
  gte: Buffer.from([Math.min(...KINDS)]),
  lt: Buffer.from([Math.max(...KINDS) + 1]),
} as const;

export function isSnapshotKey(key: Buffer): boolean {
  return KINDS.includes(key[0] ?? 0);
}

type SnapshotRecord = [key: Buffer, record: Buffer];

export interface SnapshotSource {
  readonly database: Database;
  readonly memtables: Memtables;
  readonly inlineValueBytesMax: number;
  readonly emptyRevisions: EmptyRevisions;
  readonly position: Position;
  /** If this is false, the stamps are left out, so that earlier releases can read the snapshot (S17). */
  readonly isStamped: boolean;
}

/**
 * Lists a point-in-time view of all records in key order. The latest versions come last, and include those that are
 * still in the memtables. A missing record causes an error, so that the loss cannot spread to other replicas (S13).
 */
export class SnapshotRecords {
  readonly #iterator: DatabaseIterator;
  readonly #audit: RecordsAudit;
  readonly #bytesMax: number;
  readonly #inlineValueBytesMax: number;
  readonly #isStamped: boolean;
  readonly #inMemory: Iterator<Version, void, void>;
  #nextInMemory: Version | null;
  #read: SnapshotRecord[] = [];
  #readAt = 0;
  #readEnded = false;

  /** One call to `next` returns about `bytesMax` bytes, or a single larger record. */
  constructor(source: SnapshotSource, bytesMax: number) {
    const { database, memtables, inlineValueBytesMax } = source;
    this.#audit = new RecordsAudit({ ...source.position }, source.emptyRevisions, database.location);
    this.#iterator = database.iterator({ ...RECORD_RANGE, reverse: false, highWaterMarkBytes: bytesMax });
    this.#bytesMax = bytesMax;
    this.#isStamped = source.isStamped;
    this.#inMemory = memtables.immutableView();
    this.#nextInMemory = this.#inMemory.next().value ?? null;
    this.#inlineValueBytesMax = inlineValueBytesMax;
  }

  /** Returns up to `max` records, or an empty array at the end. */
  async next(max: number): Promise<SnapshotRecord[]> {
    const records: SnapshotRecord[] = [];
    for (let bytes = 0; records.length < max && bytes < this.#bytesMax;) {
      while (!this.#readEnded && this.#readAt === this.#read.length) {
        const read = await this.#iterator.nextv(max);
        this.#read = read.filter(([key]) => isSnapshotKey(key));
        this.#readAt = 0;
        this.#readEnded = read.length === 0;
      }
      const next = this.#next();
      if (next === null) {
        this.#audit.end();
        break;
      }
      const [key, record] = next;
      this.#audit.add(key, record);
      // Clear the `FOLLOWED` flag, because earlier releases do not know it and must be able to read the snapshot.
      if (key[0] === CHANGE) record[0] = (record[0] ?? 0) & ~FOLLOWED;
      records.push(key[0] === CHANGE && !this.#isStamped ? [key, withoutStamp(record)] : next);
      bytes += key.length + record.length;
    }
    return records;
  }

  async close(): Promise<void> {
    await this.#iterator.close();
  }

  /** Returns the next record from the database or the memtables. If both have the key, the memtables win. */
  #next(): SnapshotRecord | null {
    const record = this.#read[this.#readAt];
    const inMemory = this.#nextInMemory;
    if (inMemory === null || (record !== undefined && record[0][0] !== LATEST)) {
      this.#readAt += 1;
      return record ?? null;
    }
    const name = record?.[0].toString("latin1", 1);
    if (record !== undefined && name !== undefined && name < inMemory.key) {
      this.#readAt += 1;
      return record;
    }
    if (name === inMemory.key) this.#readAt += 1;
    this.#nextInMemory = this.#inMemory.next().value ?? null;
    const key = latestKey(Buffer.from(inMemory.key, "latin1"));
    return [key, encodeLatest(inMemory, this.#inlineValueBytesMax)];
  }
}
