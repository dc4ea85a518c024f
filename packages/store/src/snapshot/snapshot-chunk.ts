import { tunable } from "@raftkv/base";
import { crc32 } from "raft-ts/internal/crc";
import { readUint32, writeUint32 } from "raft-ts/internal/uint32";
import { StoreError } from "../bytes/errors.js";
import type { RecordRef } from "../record/record-cursor.js";
import { ATTACHED, CHANGE, LATEST } from "../record/record-keys.js";
import { copyBytes, withCapacity } from "../tables/entries.js";
import { hex } from "../tables/table-format.js";

/**
 * The header of a snapshot chunk, which is the same on the wire and in a file. All numbers are little-endian:
 *
 *     offset  size  field
 *          0     4  magic, "RKVS"
 *          4     4  CRC-32 of the rest of the chunk
 *          8     4  length of the chunk in bytes, header included
 *         12     1  format: 2 if the changes may have stamps (their time and author), otherwise 1
 *         13     1  kind: 1 head, 2 records, 3 end
 *         14     2  zero
 *         16     4  number of the chunk in the stream, from 0
 *         20     …  body
 *
 * docs/internals/storage-format.md describes the bodies.
 */
export const CHUNK_HEADER_BYTES = 20;
const PLAIN_FORMAT = 1;
const STAMPED_FORMAT = 2;
/** A chunk of this size takes 1 to 2 ms to produce or consume (C5). */
export const CHUNK_BYTES_TARGET = tunable(128 * 1024, [512, 4_096], "a snapshot's chunk");

const MAGIC = 0x53564b52;
const CHECKED_FROM = 8;
const KINDS = ["head", "records", "end"] as const;
export const RECORD_HEADER_BYTES = 8;

export type ChunkKind = (typeof KINDS)[number];

export interface Chunk {
  readonly kind: ChunkKind;
  readonly number: number;
  readonly isStamped: boolean;
  /** A view of the decoded buffer, not a copy. */
  readonly body: Buffer;
}

/** A chunk is corrupt, missing or out of order. The whole snapshot is discarded (S10). */
export class SnapshotDamagedError extends StoreError {
  override readonly name = "SnapshotDamagedError";
  readonly expected: string;
  readonly found: string;

  constructor(expected: string, found: string, options?: ErrorOptions) {
    super("SNAPSHOT_DAMAGED", `the snapshot is damaged: expected ${expected}, found ${found}`, options);
    this.expected = expected;
    this.found = found;
  }
}

/** The snapshot was written by a newer version of raftkv. */
export class SnapshotFormatError extends StoreError {
  override readonly name = "SnapshotFormatError";

  constructor(format: number) {
    super(
      "UNKNOWN_FORMAT",
      `the snapshot has format ${format}, which this version cannot read: it was written by a newer version`,
    );
  }
}

export function encodeChunk(kind: ChunkKind, number: number, body: Buffer, isStamped = false): Buffer {
  const chunk = Buffer.allocUnsafe(CHUNK_HEADER_BYTES + body.length);
  chunk.set(body, CHUNK_HEADER_BYTES);
  return seal(kind, number, chunk, isStamped);
}

/**
 * Collects the body of a chunk of records in a reused buffer. Each record has a key length and a value length (4 bytes
 * each), then the key and the value.
 */
export class RecordsBody {
  records = 0;
  readonly #usual = Buffer.allocUnsafeSlow(2 * CHUNK_BYTES_TARGET);
  #bytes: Buffer = this.#usual;
  #used = 0;

  get bytes(): Buffer {
    return this.#bytes.subarray(0, this.#used);
  }

  /** Empties the body, and drops the larger buffer that a large record needed. */
  clear(): void {
    this.records = 0;
    this.#bytes = this.#usual;
    this.#used = 0;
  }

  add({ key, keyFrom, keyTo, bytes, from, to }: RecordRef): void {
    const at = this.#reserve(keyTo - keyFrom, to - from);
    copyBytes(key, keyFrom, keyTo, this.#bytes, at);
    copyBytes(bytes, from, to, this.#bytes, at + keyTo - keyFrom);
  }

  /** Adds a record whose key is at [keyFrom, keyTo), and whose value follows up to `to`. */
  addJoined(source: Buffer, keyFrom: number, keyTo: number, to: number): void {
    const at = this.#reserve(keyTo - keyFrom, to - keyTo);
    copyBytes(source, keyFrom, to, this.#bytes, at);
  }

  /** Writes the lengths of a new record, and returns the offset for its key. */
  #reserve(keyBytes: number, valueBytes: number): number {
    const at = this.#used;
    this.#bytes = withCapacity(this.#bytes, at, RECORD_HEADER_BYTES + keyBytes + valueBytes);
    writeUint32(this.#bytes, at, keyBytes);
    writeUint32(this.#bytes, at + 4, valueBytes);
    this.#used = at + RECORD_HEADER_BYTES + keyBytes + valueBytes;
    this.records += 1;
    return at + RECORD_HEADER_BYTES;
  }
}

/**
 * @throws {SnapshotDamagedError} the bytes are not exactly one intact chunk.
 * @throws {SnapshotFormatError} a newer version wrote the chunk.
 */
export function decodeChunk(bytes: Buffer): Chunk {
  if (bytes.length < CHUNK_HEADER_BYTES || bytes.readUInt32LE(0) !== MAGIC) {
    throw new SnapshotDamagedError("a chunk", `${bytes.length} bytes without a chunk header`);
  }
  if (bytes.readUInt32LE(8) !== bytes.length) {
    throw new SnapshotDamagedError(`a chunk of ${bytes.readUInt32LE(8)} bytes`, `${bytes.length}`);
  }
  const crc = crc32(bytes.subarray(CHECKED_FROM));
  if (crc !== bytes.readUInt32LE(4)) {
    throw new SnapshotDamagedError(`a checksum of 0x${hex(bytes.readUInt32LE(4))}`, `0x${hex(crc)}`);
  }
  const format = bytes.readUInt8(12);
  if (format > STAMPED_FORMAT) throw new SnapshotFormatError(format);
  const kind = KINDS[bytes.readUInt8(13) - 1];
  if (kind === undefined || format < 1) {
    throw new SnapshotDamagedError("a known kind of chunk", `kind ${bytes.readUInt8(13)}`);
  }
  const isStamped = format === STAMPED_FORMAT;
  return { kind, number: bytes.readUInt32LE(16), isStamped, body: bytes.subarray(CHUNK_HEADER_BYTES) };
}

/** Returns the chunk length from a chunk header, or null if the magic number is wrong. */
export function chunkBytes(header: Buffer): number | null {
  return header.readUInt32LE(0) === MAGIC ? header.readUInt32LE(8) : null;
}

/**
 * Calls `take` with the offsets of each record in a chunk body. The value follows the key, up to `to`.
 * @throws {SnapshotDamagedError} a length is invalid.
 */
export function eachRecord(body: Buffer, take: (keyFrom: number, keyTo: number, to: number) => void): void {
  let at = 0;
  while (at < body.length) {
    const keyStart = at + RECORD_HEADER_BYTES;
    if (keyStart > body.length) {
      throw new SnapshotDamagedError("a record", `${body.length - at} bytes to the end of the chunk`);
    }
    const valueStart = keyStart + readUint32(body, at);
    const end = valueStart + readUint32(body, at + 4);
    if (end > body.length) {
      throw new SnapshotDamagedError("a record inside its chunk", `${end - body.length} bytes more`);
    }
    take(keyStart, valueStart, end);
    at = end;
  }
}

/** Whether a snapshot holds the records whose keys start with this byte. */
export function isSnapshotKind(kind: number | undefined): boolean {
  return kind === ATTACHED || kind === CHANGE || kind === LATEST;
}

const END_BYTES = 8 + 32;

/** Encodes the end chunk's body: the record count (8 bytes) and the SHA-256 of all earlier chunks. */
export function encodeEnd(records: number, digest: Buffer): Buffer {
  const body = Buffer.allocUnsafe(END_BYTES);
  body.writeBigUInt64LE(BigInt(records), 0);
  body.set(digest, 8);
  return body;
}

export function decodeEnd(body: Buffer): { readonly records: number; readonly digest: Buffer } | null {
  if (body.length !== END_BYTES) return null;
  return { records: Number(body.readBigUInt64LE(0)), digest: body.subarray(8) };
}

function seal(kind: ChunkKind, number: number, chunk: Buffer, isStamped: boolean): Buffer {
  chunk.writeUInt32LE(MAGIC, 0);
  chunk.writeUInt32LE(chunk.length, 8);
  chunk.writeUInt8(isStamped ? STAMPED_FORMAT : PLAIN_FORMAT, 12);
  chunk.writeUInt8(KINDS.indexOf(kind) + 1, 13);
  chunk.writeUInt16LE(0, 14);
  chunk.writeUInt32LE(number, 16);
  chunk.writeUInt32LE(crc32(chunk.subarray(CHECKED_FROM)), 4);
  return chunk;
}
