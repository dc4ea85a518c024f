// A chunk holds the records of one append. This file encodes a chunk's key and header, as described in
// docs/internals/command-format.md. Clients decode them with `chunk.ts` in the protocol package.
//
// The key is the stream's name, a zero byte, and the first record's sequence number in 16 decimal digits. The value has
// a format byte, `count` (4 bytes), `timestampMs`, `offset` and `ordinal` (6 bytes each), and then the records. Its
// numbers are little-endian.
import type { KeyRange } from "@raftkv/protocol/model";
import type { KeyValue } from "@raftkv/store";
import { ByteReader } from "../bytes/byte-reader.js";
import { ByteWriter } from "../bytes/byte-writer.js";
import { CommandFormatError } from "../errors.js";

const CHUNK_FORMAT = 1;
export const HEAD_BYTES = 23;
const SEQ_DIGITS = 16;
const HALF_DIGITS = SEQ_DIGITS / 2;
const HALF_UNIT = 10 ** HALF_DIGITS;
/** The length of a chunk key after the stream's name: a zero byte and the digits of the sequence number. */
export const KEY_TAIL_BYTES = 1 + SEQ_DIGITS;
const ZERO = 0x30;

/** The position of a chunk in its stream, or of the next chunk to be appended. */
export interface ChunkPosition {
  /** The sequence number of the chunk's first record. */
  readonly seq: number;
  /** The total size of all earlier records, including trimmed ones. */
  readonly offset: number;
  /** The number of earlier chunks. */
  readonly ordinal: number;
  /** The chunk's timestamp. For the next chunk to be appended, the lowest allowed timestamp. */
  readonly timestampMs: number;
}

export interface ChunkHead extends ChunkPosition {
  readonly count: number;
}

const reader = new ByteReader((message) => new CommandFormatError(`invalid records: ${message}`));

export function chunkKey(name: Uint8Array, seq: number): Uint8Array {
  const key = new Uint8Array(name.length + KEY_TAIL_BYTES);
  writeChunkKey(key, name, seq);
  return key;
}

/** Writes the key at the start of `target` and returns its length. */
export function writeChunkKey(target: Uint8Array, name: Uint8Array, seq: number): number {
  const { length } = name;
  target.set(name);
  target[length] = 0;
  const high = Math.floor(seq / HALF_UNIT);
  writeHalf(target, length + 1, high);
  writeHalf(target, length + 1 + HALF_DIGITS, seq - high * HALF_UNIT);
  return length + KEY_TAIL_BYTES;
}

/** Writes eight digits. They fit in a 32-bit integer, which lets V8 compile the division by ten as a multiplication. */
function writeHalf(target: Uint8Array, from: number, half: number): void {
  let rest = half | 0;
  for (let at = from + HALF_DIGITS - 1; at >= from; at--) {
    const tens = (rest / 10) | 0;
    target[at] = ZERO + rest - 10 * tens;
    rest = tens;
  }
}

export function seqOf(key: Uint8Array): number {
  let seq = 0;
  for (let at = key.length - SEQ_DIGITS; at < key.length; at++) seq = seq * 10 + ((key[at] ?? ZERO) - ZERO);
  return seq;
}

export function hasChunkShape(key: Uint8Array): boolean {
  const nameBytes = key.length - KEY_TAIL_BYTES;
  if (nameBytes < 1 || key[nameBytes] !== 0 || key.indexOf(0) !== nameBytes) return false;
  return key.subarray(nameBytes + 1).every((byte) => byte >= ZERO && byte <= ZERO + 9);
}

/** Returns the range reserved for a stream: all keys that begin with its name and a zero byte. */
export function streamRange(name: Uint8Array): KeyRange {
  return { start: Uint8Array.of(...name, 0), end: Uint8Array.of(...name, 1) };
}

export function writeChunk(target: Uint8Array, at: number, head: ChunkHead, records: Uint8Array): void {
  const writer = new ByteWriter(target, at);
  writer.byte(CHUNK_FORMAT);
  for (let shift = 0; shift < 32; shift += 8) writer.byte((head.count >>> shift) & 0xff);
  writer.uint48(head.timestampMs);
  writer.uint48(head.offset);
  writer.uint48(head.ordinal);
  target.set(records, writer.at);
}

export function headOf({ key, value }: KeyValue): ChunkHead {
  reader.open(value, 1);
  let count = 0;
  for (let shift = 0; shift < 32; shift += 8) count |= reader.byte() << shift;
  return {
    seq: seqOf(key),
    count,
    timestampMs: reader.uint48(),
    offset: reader.uint48(),
    ordinal: reader.uint48(),
  };
}

/** Assumes that the records are well formed. The leader validated them before proposing the append. */
export function countRecords(records: Uint8Array): number {
  reader.open(records);
  let count = 0;
  // A record consists of its number of headers, two blobs per header, and one blob for its body.
  for (; reader.at < records.length; count++)
    for (let blobs = 2 * reader.varint() + 1; blobs > 0; blobs--) reader.skipBlob();
  return count;
}
