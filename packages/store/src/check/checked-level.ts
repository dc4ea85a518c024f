import { crc32 } from "raft-ts/internal/crc";
import { readUint32, writeUint32 } from "raft-ts/internal/uint32";
import { StoreCorruptError, shownKey } from "../bytes/errors.js";
import type { DatabaseBatch, DatabaseIterator, IteratorOptions, LevelDatabase } from "../disk/database.js";
import { scanLevel } from "../leveldb/level-scan.js";
import { PACK_REVISIONS } from "../record/change-ref.js";
import { ATTACHED, CHANGE, CHANGE_PREFIX_BYTES, userKeyOf, revisionOfChange } from "../record/record-keys.js";
import { copyBytes } from "../tables/entries.js";
import { compareKeys } from "../tables/key-order.js";

const CHECKSUM_BYTES = 4;
/**
 * The scratch buffer in which a record and its checksum are assembled. Larger records get their own buffer. Its pages
 * take no memory until a record reaches them.
 */
const SCRATCH = Buffer.allocUnsafeSlow(2 * 1024 * 1024);
/** A loop over a key of up to this size costs less than a call to `crc32`. */
const SHORT_KEY_BYTES = 64;
/** The entry for a byte is the CRC's register after that byte, if it was 0 before. */
const CRC_TABLE = Int32Array.from({ length: 256 }, (_, byte) => ~crc32(Uint8Array.of(byte), 0xffff_ffff));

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
    return this.#verifyingIterator(this.#level.iterator(options), options);
  }

  /** See `scanLevel`. */
  async scan(options: IteratorOptions): Promise<DatabaseIterator> {
    return this.#verifyingIterator(await scanLevel(this.#level, options), options);
  }

  #verifyingIterator(iterator: DatabaseIterator, options: IteratorOptions): DatabaseIterator {
    const direction = options.reverse ? -1 : 1;
    let previousKey: Buffer | null = null;
    return {
      nextv: async (count) => {
        const records = await iterator.nextv(count);
        for (const record of records) {
          const key = record[0];
          record[1] = this.#verified(key, record[1]);
          // A corrupt table index can point to blocks that are intact but out of order.
          if (
            previousKey !== null &&
            direction * compareKeys(key, 0, key.length, previousKey, 0, previousKey.length) <= 0
          )
            throw damagedRecord(this.location, key, "in key order", "it out of order");
          previousKey = key;
        }
        return records;
      },
      close: () => iterator.close(),
    };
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

/** Returns a stored value without its checksum, or null if the checksum does not match. */
export function unsealed(key: Buffer, stored: Buffer): Buffer | null {
  const length = stored.length - CHECKSUM_BYTES;
  if (length <= 0) return null;
  const value = stored.subarray(0, length);
  return crc32(value, crcOfKey(key)) === readUint32(stored, length) ? value : null;
}

function crcOfKey(key: Buffer): number {
  if (key.length > SHORT_KEY_BYTES) return crc32(key);
  let crc = -1;
  for (let at = 0; at < key.length; at++) crc = (crc >>> 8) ^ (CRC_TABLE[(crc ^ (key[at] ?? 0)) & 0xff] ?? 0);
  return ~crc >>> 0;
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
