// The records of one append are stored as one value, called a chunk. docs/internals/command-format.md has the layout.
import { varintBytes, writeVarint } from "@raftkv/base";
import { ProtocolError } from "../errors.js";
import type { KeyRange } from "../model.js";

/** A chunk's header holds its format, record count and timestamp, and the total size and count of earlier chunks. */
export const CHUNK_HEAD_BYTES = 23;
const CHUNK_FORMAT = 1;
const SEQ_DIGITS = 16;
/** The length of a chunk key's suffix after the stream name. */
export const CHUNK_KEY_BYTES = 1 + SEQ_DIGITS;

export interface StreamRecordBytes {
  readonly body: Uint8Array;
  readonly headers: readonly (readonly [name: Uint8Array, value: Uint8Array])[];
}

export interface ChunkHead {
  readonly count: number;
  /** The timestamp that all records in the chunk share. */
  readonly timestampMs: number;
}

/** Returns the key of the chunk that starts at sequence number `seq`. */
export function chunkKey(name: Uint8Array, seq: number): Buffer {
  const key = Buffer.allocUnsafe(name.length + CHUNK_KEY_BYTES);
  key.set(name);
  key[name.length] = 0;
  key.write(String(seq).padStart(SEQ_DIGITS, "0"), name.length + 1, "latin1");
  return key;
}

/** Returns the key range of a stream's chunks. While the stream exists, the range holds no other keys. */
export function chunkRange(name: Uint8Array): KeyRange {
  return { start: Buffer.concat([name, Uint8Array.of(0)]), end: Buffer.concat([name, Uint8Array.of(1)]) };
}

/** Returns null if the key is not in the form of a chunk key. The returned name is a view into `key`. */
export function parseChunkKey(key: Uint8Array): { readonly name: Uint8Array; readonly seq: number } | null {
  const nameBytes = key.length - CHUNK_KEY_BYTES;
  if (nameBytes < 1 || key[nameBytes] !== 0 || key.indexOf(0) !== nameBytes) return null;
  let seq = 0;
  for (let at = nameBytes + 1; at < key.length; at += 1) {
    const digit = (key[at] as number) - 0x30;
    if (digit < 0 || digit > 9) return null;
    seq = seq * 10 + digit;
  }
  return { name: key.subarray(0, nameBytes), seq };
}

export function recordBytes({ body, headers }: StreamRecordBytes): number {
  let bytes = varintBytes(headers.length) + blobBytes(body);
  for (const [name, value] of headers) bytes += blobBytes(name) + blobBytes(value);
  return bytes;
}

/**
 * Encodes records back to back, so the results of two calls can be concatenated. A record is its number of headers as a
 * varint, then each header's name and value, then the body. Each of those is a *blob*: a varint length and the bytes.
 */
export function encodeRecords(records: readonly StreamRecordBytes[]): Buffer {
  let size = 0;
  for (const record of records) size += recordBytes(record);
  const bytes = Buffer.allocUnsafe(size);
  let at = 0;
  for (const { body, headers } of records) {
    at = writeVarint(bytes, at, headers.length);
    for (const [name, value] of headers) at = writeBlob(bytes, writeBlob(bytes, at, name), value);
    at = writeBlob(bytes, at, body);
  }
  return bytes;
}

/** @throws {ProtocolError} if the value is not a chunk. */
function chunkHead(value: Uint8Array): ChunkHead {
  if (value.length < CHUNK_HEAD_BYTES || value[0] !== CHUNK_FORMAT)
    throw new ProtocolError(`a value of ${value.length} bytes is no chunk of format ${CHUNK_FORMAT}`);
  return { count: littleEndian(value, 1, 4), timestampMs: littleEndian(value, 5, 6) };
}

/** The returned bodies and headers are views into `value`. @throws {ProtocolError} if the value is not a chunk. */
export function decodeChunk(value: Uint8Array): {
  readonly timestampMs: number;
  readonly records: StreamRecordBytes[];
} {
  const { count, timestampMs } = chunkHead(value);
  const reader = new RecordReader(value, CHUNK_HEAD_BYTES);
  const records: StreamRecordBytes[] = [];
  while (reader.at < value.length) {
    const headerCount = reader.varint();
    const headers: (readonly [Uint8Array, Uint8Array])[] = [];
    while (headers.length < headerCount && reader.at < value.length)
      headers.push([reader.blob(), reader.blob()]);
    records.push({ body: reader.blob(), headers });
  }
  if (reader.at !== value.length || records.length !== count)
    throw new ProtocolError(`a chunk does not hold the ${count} records that it announces`);
  return { timestampMs, records };
}

/** Returns the number of records and the most headers in any one record, or null if the last record is truncated. */
export function measureRecords(
  bytes: Uint8Array,
): { readonly count: number; readonly headers: number } | null {
  const reader = new RecordReader(bytes, 0);
  let count = 0;
  let headers = 0;
  for (; reader.at < bytes.length; count += 1) {
    const headerCount = reader.varint();
    if (headerCount > headers) headers = headerCount;
    // Each header is two blobs, a name and a value. The body is one more.
    for (let blobsLeft = 2 * headerCount; blobsLeft > 0 && reader.at < bytes.length; blobsLeft -= 1)
      reader.skipBlob();
    reader.skipBlob();
  }
  return reader.at === bytes.length ? { count, headers } : null;
}

/** On truncated data or an overlong varint, the reader does not throw but moves `at` past the end. */
class RecordReader {
  readonly #bytes: Uint8Array;
  at: number;

  constructor(bytes: Uint8Array, at: number) {
    this.#bytes = bytes;
    this.at = at;
  }

  varint(): number {
    let value = 0;
    for (let shift = 0; shift < 28; shift += 7) {
      const byte = this.#bytes[this.at++] ?? 0;
      value |= (byte & 0x7f) << shift;
      if (byte < 0x80) return value;
    }
    this.at = this.#bytes.length + 1;
    return 0;
  }

  skipBlob(): number {
    const length = this.varint();
    this.at += length;
    return length;
  }

  blob(): Uint8Array {
    const length = this.skipBlob();
    return this.#bytes.subarray(this.at - length, this.at);
  }
}

function littleEndian(bytes: Uint8Array, from: number, size: number): number {
  let value = 0;
  for (let at = from + size - 1; at >= from; at -= 1) value = value * 0x100 + (bytes[at] as number);
  return value;
}

function blobBytes({ length }: Uint8Array): number {
  return varintBytes(length) + length;
}

function writeBlob(target: Uint8Array, from: number, blob: Uint8Array): number {
  const at = writeVarint(target, from, blob.length);
  target.set(blob, at);
  return at + blob.length;
}
