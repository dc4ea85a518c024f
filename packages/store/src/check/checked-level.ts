import { crc32 } from "raft-ts/internal/crc";
import { readUint32, writeUint32 } from "raft-ts/internal/uint32";
import { crcTables, updateCrc } from "../bytes/crc-tables.js";
import { StoreCorruptError, shownKey } from "../bytes/errors.js";
import type { DatabaseBatch, DatabaseIterator, IteratorOptions, LevelDatabase } from "../disk/database.js";
import { RecordRef } from "../record/record-cursor.js";
import type { RecordCursor } from "../record/record-cursor.js";
import { PACK_REVISIONS } from "../record/change-ref.js";
import { ATTACHED, CHANGE, CHANGE_PREFIX_BYTES, userKeyOf, revisionOfChange } from "../record/record-keys.js";
import { copyBytes } from "../tables/entries.js";
import { LastKey } from "../tables/last-key.js";

const CHECKSUM_BYTES = 4;
/**
 * The scratch buffer in which a record and its checksum are assembled. Larger records get their own buffer. Its pages
 * take no memory until a record reaches them.
 */
const SCRATCH = Buffer.allocUnsafeSlow(2 * 1024 * 1024);
/** A loop over up to this many bytes costs less than a call to `crc32`. */
const SHORT_BYTES = 256;
const CRC_TABLES = crcTables(0xedb8_8320);

/**
 * Wraps LevelDB and appends a CRC-32 of key and value to each value (S11). LevelDB's own checksums are not enough: the
 * Node.js binding cannot enable their verification, and a compaction gives corrupt data new, valid checksums.
 *
 * A checksum cannot reveal a missing record. Readers detect that case themselves (S13).
 */
export class CheckedLevel implements LevelDatabase {
  readonly #level: LevelDatabase;

  constructor(level: LevelDatabase) {
    this.#level = level;
  }

  get location(): string {
    return this.#level.location;
  }

  batch(): DatabaseBatch {
    return new SealingBatch(this.#level.batch());
  }

  getSync(key: Buffer): Buffer | undefined {
    const stored = this.#level.getSync(key);
    return stored === undefined ? undefined : this.#verified(key, stored);
  }

  async getMany(keys: Buffer[]): Promise<(Buffer | undefined)[]> {
    const storedValues = await this.#level.getMany(keys);
    return keys.map((key, i) => {
      const stored = storedValues[i];
      return stored === undefined ? undefined : this.#verified(key, stored);
    });
  }

  iterator(options: IteratorOptions): DatabaseIterator {
    const iterator = this.#level.iterator(options);
    const check = new RecordCheck(this.location, options.reverse);
    const record = new RecordRef();
    return {
      nextv: async (count) => {
        const entries = await iterator.nextv(count);
        for (const entry of entries)
          entry[1] = entry[1].subarray(0, check.verified(record.setWhole(...entry)).to);
        return entries;
      },
      close: () => iterator.close(),
    };
  }

  /** Verifies the records of a cursor that reads this LevelDB's files, and takes their checksums off. */
  verifying(cursor: RecordCursor): RecordCursor {
    const check = new RecordCheck(this.location, false);
    const next = (): RecordRef | null => {
      const record = cursor.next();
      return record === null ? null : check.verified(record);
    };
    return { next, load: () => cursor.load(), close: () => cursor.close() };
  }

  approximateSize(start: Buffer, end: Buffer): Promise<number> {
    return this.#level.approximateSize(start, end);
  }

  compactRange(start: Buffer, end: Buffer): Promise<void> {
    return this.#level.compactRange(start, end);
  }

  close(): Promise<void> {
    return this.#level.close();
  }

  #verified(key: Buffer, stored: Buffer): Buffer {
    const value = unsealed(key, stored);
    if (value !== null) return value;
    throw damagedRecord(this.location, key, "with its checksum", "other bytes");
  }
}

/** Verifies the checksums and the order of a series of records. */
class RecordCheck {
  readonly #location: string;
  readonly #direction: number;
  readonly #last = new LastKey();

  constructor(location: string, isReverse: boolean) {
    this.#location = location;
    this.#direction = isReverse ? -1 : 1;
  }

  /** Ends the record before its checksum, and returns it. */
  verified(record: RecordRef): RecordRef {
    const { key, keyFrom, keyTo } = record;
    if (!isSealed(record))
      throw damagedRecord(this.#location, key.subarray(keyFrom, keyTo), "with its checksum", "other bytes");
    // A corrupt table index can point to blocks that are intact but out of order.
    if (this.#direction * this.#last.follow(key, keyFrom, keyTo) <= 0)
      throw damagedRecord(this.#location, key.subarray(keyFrom, keyTo), "in key order", "it out of order");
    record.to -= CHECKSUM_BYTES;
    return record;
  }
}

const WHOLE = new RecordRef();

/** Returns a stored value without its checksum, or null if the checksum does not match. */
export function unsealed(key: Buffer, stored: Buffer): Buffer | null {
  return isSealed(WHOLE.setWhole(key, stored)) ? stored.subarray(0, -CHECKSUM_BYTES) : null;
}

function isSealed({ key, keyFrom, keyTo, bytes, from, to }: RecordRef): boolean {
  const end = to - CHECKSUM_BYTES;
  return (
    end > from && crcOf(crcOf(0, key, keyFrom, keyTo), bytes, from, end) === (readUint32(bytes, end) | 0)
  );
}

function crcOf(seed: number, bytes: Buffer, from: number, to: number): number {
  if (to - from <= SHORT_BYTES) return updateCrc(CRC_TABLES, seed, bytes, from, to);
  return crc32(bytes.subarray(from, to), seed >>> 0) | 0;
}

/** A batch that seals each value that is put, which means appending the checksum. */
class SealingBatch implements DatabaseBatch {
  readonly #batch: DatabaseBatch;

  constructor(batch: DatabaseBatch) {
    this.#batch = batch;
  }

  put(key: Buffer, value: Buffer): void {
    const end = key.length + value.length;
    const bytes = end + CHECKSUM_BYTES <= SCRATCH.length ? SCRATCH : Buffer.allocUnsafe(end + CHECKSUM_BYTES);
    // Join the key and the value, because copying the key costs less than a second call to `crc32`.
    copyBytes(key, 0, key.length, bytes, 0);
    bytes.set(value, key.length);
    writeUint32(bytes, end, crc32(bytes.subarray(0, end)));
    this.#batch.put(key, bytes.subarray(key.length, end + CHECKSUM_BYTES));
  }

  del(key: Buffer): void {
    this.#batch.del(key);
  }

  write(options: { sync: boolean }): Promise<void> {
    return this.#batch.write(options);
  }

  close(): Promise<void> {
    return this.#batch.close();
  }
}

/** Returns an error that describes the record by its key. The description is wrong if the key itself is corrupt. */
function damagedRecord(location: string, recordKey: Buffer, how: string, found: string): StoreCorruptError {
  // The key of a change or a lease mark is a type byte, a number (the revision or the lease), and the user's key.
  const isNumbered = recordKey.length >= CHANGE_PREFIX_BYTES;
  if (!isNumbered || (recordKey[0] !== CHANGE && recordKey[0] !== ATTACHED))
    return new StoreCorruptError(location, `the record ${shownKey(recordKey)} ${how}`, found);
  const number = revisionOfChange(recordKey);
  const key = Buffer.from(userKeyOf(recordKey));
  if (recordKey[0] === ATTACHED) {
    const expected = `the mark of lease ${number} on the key ${shownKey(key)} ${how}`;
    return new StoreCorruptError(location, expected, found, { keys: [key] });
  }
  if (key.length > 0) {
    const expected = `the change of the key ${shownKey(key)} at revision ${number} ${how}`;
    const revisions = { from: number, to: number };
    return new StoreCorruptError(location, expected, found, { keys: [key], revisions });
  }
  // A change record without a user's key may be a pack, which holds the changes of several revisions.
  const to = number % PACK_REVISIONS === 0 ? number + PACK_REVISIONS - 1 : number;
  const expected = `the record of revisions ${number} to ${to} ${how}`;
  return new StoreCorruptError(location, expected, found, { revisions: { from: number, to } });
}
