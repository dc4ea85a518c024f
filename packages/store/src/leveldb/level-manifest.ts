import { addonFor } from "raft-ts/internal/crc";
import { readUint32 } from "raft-ts/internal/uint32";
import { VarintReader } from "@raftkv/base";
import { crcTables, updateCrc } from "../bytes/crc-tables.js";
import { StoreCorruptError } from "../bytes/errors.js";

/**
 * The manifest consists of blocks, and a record is split into fragments so that none crosses a block's end. A
 * fragment's header has a checksum (4 bytes), a length (2) and a type (1). The types FULL and LAST end a record.
 */
const BLOCK_BYTES = 32 * 1024;
const HEADER_BYTES = 7;
const FULL = 1;
const LAST = 4;
const CASTAGNOLI = 0x82f63b78;
const MASK_DELTA = 0xa282ead8;

/** The tags of the fields in a record of LevelDB's manifest (db/version_edit.cc). */
const COMPARATOR = 1;
const LAST_SEQUENCE = 4;
const COMPACT_POINTER = 5;
const DELETED_FILE = 6;
const NEW_FILE = 7;

const CRC_TABLES = crcTables(CASTAGNOLI);

/** Returns the checksum that LevelDB stores for these bytes: CRC-32C, rotated and offset (util/crc32c.h). */
export function levelChecksum(bytes: Buffer): number {
  const crc = addonFor(bytes)?.crc32c(bytes) ?? updateCrc(CRC_TABLES, 0, bytes, 0, bytes.length);
  return (((crc >>> 15) | (crc << 17)) + MASK_DELTA) >>> 0;
}

/** A table file of LevelDB, with its smallest and its largest key. */
export interface LevelTable {
  readonly number: number;
  readonly level: number;
  readonly bytes: number;
  readonly smallest: Buffer;
  readonly largest: Buffer;
  /** The sequence number of the table's first entry. */
  readonly firstSequence: number;
}

/** LevelDB appends a sequence number and a type to each key. */
export const KEY_SUFFIX_BYTES = 8;

/** Reads the sequence number from the suffix at `at`, whose first byte is the type. */
export function sequenceAt(bytes: Buffer, at: number): number {
  return readUint32(bytes, at + 4) * 2 ** 24 + (readUint32(bytes, at) >>> 8);
}

/** Returns the name of the manifest in the file CURRENT at `path`. @throws {StoreCorruptError} it has other bytes. */
export function manifestName(current: Buffer, path: string): string {
  const name = /^(MANIFEST-\d+)\n$/.exec(current.toString("latin1"))?.[1];
  if (name === undefined) throw new StoreCorruptError(path, "the name of a manifest", "other bytes");
  return name;
}

export function levelTableName(number: number): string {
  return `${String(number).padStart(6, "0")}.ldb`;
}

/** Follows LevelDB's manifest, which is a log of edits to its list of tables (doc/log_format.md). */
export class LevelManifest {
  readonly tables = new Map<number, LevelTable>();
  /** The offset after the last whole record. */
  readBytes = 0;
  /** No entry of a table has a higher sequence number. */
  lastSequence = 0;

  /**
   * Continues parsing with `log`, which holds the manifest from `readBytes` on. Parsing stops silently at a torn or
   * corrupt record, because LevelDB verifies its manifest itself.
   */
  add(log: Buffer): void {
    const start = this.readBytes;
    const fragments: Buffer[] = [];
    for (let at = 0; at + HEADER_BYTES <= log.length;) {
      const end = at + HEADER_BYTES + log.readUInt16LE(at + 4);
      const typeAndData = log.subarray(at + HEADER_BYTES - 1, end);
      if (end > log.length || levelChecksum(typeAndData) !== log.readUInt32LE(at)) return;
      fragments.push(typeAndData.subarray(1));
      // If the rest of the block is too short for a header, it is padding.
      const blockBytesLeft = BLOCK_BYTES - ((start + end) % BLOCK_BYTES);
      at = blockBytesLeft < HEADER_BYTES ? end + blockBytesLeft : end;
      if (typeAndData[0] !== FULL && typeAndData[0] !== LAST) continue;
      this.#apply(Buffer.concat(fragments.splice(0)));
      this.readBytes = start + at;
    }
  }

  #apply(edit: Buffer): void {
    const reader = new VarintReader();
    reader.open(edit, 0);
    while (reader.at < edit.length) {
      switch (reader.next()) {
        case COMPARATOR:
          readString(reader);
          break;
        case LAST_SEQUENCE:
          this.lastSequence = reader.next();
          break;
        case COMPACT_POINTER:
          reader.next(); // The level.
          readString(reader);
          break;
        case DELETED_FILE:
          reader.next(); // The level.
          this.tables.delete(reader.next());
          break;
        case NEW_FILE: {
          const table = readTable(reader);
          this.tables.set(table.number, table);
          break;
        }
        default:
          // Every other field is one number.
          reader.next();
      }
    }
  }
}

function readTable(reader: VarintReader): LevelTable {
  const level = reader.next();
  const number = reader.next();
  const bytes = reader.next();
  const smallest = readKey(reader);
  const firstSequence = sequenceAt(reader.bytes, reader.at - KEY_SUFFIX_BYTES);
  const largest = readKey(reader);
  return { number, level, bytes, smallest, largest, firstSequence };
}

/** Reads a key into memory of its own, since a view would keep a whole pool of buffers alive. */
function readKey(reader: VarintReader): Buffer {
  const key = readString(reader).subarray(0, -KEY_SUFFIX_BYTES);
  return Buffer.from(new Uint8Array(key).buffer);
}

function readString(reader: VarintReader): Buffer {
  const length = reader.next();
  const from = reader.at;
  reader.at += length;
  return reader.bytes.subarray(from, reader.at);
}
