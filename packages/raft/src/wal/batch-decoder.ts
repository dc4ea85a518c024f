// Verifies and decodes one batch of the write-ahead log. record.ts describes the byte layout and the offsets used here.
import { groupId } from "../core/types.js";
import { FRAME_HEADER_BYTES, FrameError, readFrames } from "../frame.js";
import type { Frame } from "../frame.js";
import { Digest } from "./digest.js";
import { hex, readInteger } from "./integers.js";
import {
  BASE,
  BATCH_ALIGNMENT_BYTES,
  BATCH_BYTES_MAX,
  BATCH_CHECKED_FROM,
  BATCH_HEADER_BYTES,
  BATCH_MAGIC,
  decodeBase,
  decodeHardState,
  ENTRIES,
  FRAME_CHECKED_BYTES,
  HARD_STATE,
  RECORD_FORMAT,
  RECORD_HEADER_BYTES,
} from "./record.js";
import type { LogRecord } from "./record.js";

/** Describes why bytes are not a valid batch. `offset` is relative to the start of the batch. */
export class Damage {
  readonly offset: number;
  readonly expected: string;
  readonly found: string;
  /** Whether all checksums match. If so, the batch was written completely, but this version cannot read it (W3). */
  readonly isWhole: boolean;
  /** Whether the file ends inside the batch. Segments are preallocated (W4), so a crash cannot cause this. */
  readonly isCutShort: boolean;
  constructor(
    offset: number,
    expected: string,
    found: string,
    {
      isCutShort = false,
      isWhole = false,
    }: { readonly isCutShort?: boolean; readonly isWhole?: boolean } = {},
  ) {
    this.offset = offset;
    this.expected = expected;
    this.found = found;
    this.isWhole = isWhole;
    this.isCutShort = isCutShort;
  }
}

export interface BatchHeader {
  readonly length: number;
  readonly records: number;
  readonly number: number;
  readonly epoch: number;
  readonly lastSeq: number;
}

/** Where the bytes were read. A batch is valid only at the location for which it was written (W2). */
export interface BatchOrigin {
  readonly seed: number;
  readonly epoch: number;
  readonly offset: number;
  /** The number of bytes from the start of the batch to the end of the file. */
  readonly available: number;
}

/** Parses a batch header and rejects implausible values. The checksum is verified later, by `decodeBatch`. */
export function readBatchHeader(bytes: Buffer, origin: BatchOrigin): BatchHeader | Damage {
  if (bytes.length < BATCH_HEADER_BYTES)
    return new Damage(0, "a batch header", `${bytes.length} bytes to the end of the file`, {
      isCutShort: true,
    });
  const magic = bytes.readUInt32LE(0);
  if (magic !== BATCH_MAGIC) return new Damage(0, `the batch magic ${hex(BATCH_MAGIC)}`, hex(magic));
  const offset = readInteger(bytes, 32);
  if (offset !== origin.offset)
    return new Damage(32, `a batch written at ${origin.offset}`, `one written at ${offset}`);
  const epoch = readInteger(bytes, 24);
  if (epoch !== origin.epoch)
    return new Damage(24, `a batch of epoch ${origin.epoch}`, `one of epoch ${epoch}`);
  const length = bytes.readUInt32LE(8);
  if (length < BATCH_HEADER_BYTES || length % BATCH_ALIGNMENT_BYTES !== 0 || length > BATCH_BYTES_MAX) {
    return new Damage(8, "the length of a batch", String(length));
  }
  if (length > origin.available)
    return new Damage(8, `${length} bytes`, `${origin.available} to the end of the file`, {
      isCutShort: true,
    });
  return {
    length,
    records: bytes.readUInt32LE(12),
    number: readInteger(bytes, 16),
    epoch,
    lastSeq: readInteger(bytes, 40),
  };
}

/** The bytes that the current batch's checksum covers. `splitRecords` collects them, and `decodeBatch` checks them. */
const digest = new Digest();

/** A record whose body, the batch's bytes [from, to), is not decoded yet. `count` is its number of entries. */
interface RawRecord {
  readonly kind: number;
  readonly group: number;
  readonly count: number;
  readonly from: number;
  readonly to: number;
}

/** Verifies and decodes a batch. `bytes` must be `header.length` long, and the returned frames refer to it. */
export function decodeBatch(bytes: Buffer, header: BatchHeader, seed: number): LogRecord[] | Damage {
  const rawRecords = splitRecords(bytes, header.records);
  if (rawRecords instanceof Damage) return rawRecords;
  const expected = bytes.readUInt32LE(4);
  const found = digest.checksum(seed);
  if (expected !== found) return new Damage(4, `the batch checksum ${hex(expected)}`, hex(found));
  const records: LogRecord[] = [];
  for (const record of rawRecords) {
    const decoded = decodeRecord(bytes, record);
    if (decoded instanceof Damage) return decoded;
    records.push(decoded);
  }
  return records;
}

/** Splits the batch into records, and adds the checksummed bytes to `digest`. */
function splitRecords(bytes: Buffer, count: number): RawRecord[] | Damage {
  digest.clear();
  digest.add(bytes, BATCH_CHECKED_FROM, BATCH_HEADER_BYTES);
  const records: RawRecord[] = [];
  let at = BATCH_HEADER_BYTES;
  for (let number = 0; number < count; number += 1) {
    const from = at + RECORD_HEADER_BYTES;
    if (from > bytes.length)
      return new Damage(at, `${count} records`, `the end of the batch after ${number}`);
    const to = from + bytes.readUInt32LE(at + 8);
    if (to > bytes.length) return new Damage(at + 8, "a record inside its batch", `${to - from} bytes`);
    const kind = bytes[at] ?? 0;
    if (kind === ENTRIES) {
      digest.add(bytes, at, from);
      const damage = addFrameHeads(bytes, from, to);
      if (damage !== null) return damage;
    } else {
      digest.add(bytes, at, to);
    }
    records.push({ kind, group: bytes.readUInt32LE(at + 4), count: bytes.readUInt32LE(at + 12), from, to });
    at = to;
  }
  if (bytes.length - at >= BATCH_ALIGNMENT_BYTES)
    return new Damage(at, "the end of the batch", `${bytes.length - at} more bytes`);
  for (; at < bytes.length; at += 1) {
    if (bytes[at] !== 0) return new Damage(at, "zero padding", String(bytes[at]));
  }
  return records;
}

/** Adds the length and checksum of each entry (frame) in [from, to) to `digest`. */
function addFrameHeads(bytes: Buffer, from: number, to: number): Damage | null {
  for (let at = from; at < to;) {
    if (to - at < FRAME_HEADER_BYTES) return new Damage(at, "an entry", `${to - at} bytes`);
    const length = bytes.readUInt32LE(at);
    if (length < FRAME_HEADER_BYTES || length > to - at)
      return new Damage(at, "the length of an entry", String(length));
    digest.add(bytes, at, at + FRAME_CHECKED_BYTES);
    at += length;
  }
  return null;
}

function decodeRecord(bytes: Buffer, record: RawRecord): LogRecord | Damage {
  const at = record.from - RECORD_HEADER_BYTES;
  const format = bytes[at + 1];
  if (format !== RECORD_FORMAT)
    return new Damage(at + 1, `record format ${RECORD_FORMAT}`, String(format), { isWhole: true });
  const body = bytes.subarray(record.from, record.to);
  switch (record.kind) {
    case ENTRIES:
      return decodeEntries(body, record);
    case HARD_STATE:
      return { kind: "hardState", group: groupId(record.group), hardState: decodeHardState(body) };
    case BASE:
      return decodeBase(record.group, body);
    default:
      return new Damage(at, `a record kind of ${ENTRIES}, ${HARD_STATE}, ${BASE}`, String(record.kind), {
        isWhole: true,
      });
  }
}

function decodeEntries(body: Buffer, record: RawRecord): LogRecord | Damage {
  let frames: Frame[];
  try {
    frames = readFrames(body);
  } catch (error) {
    if (!(error instanceof FrameError)) throw error;
    return new Damage(record.from, "entries as they were written", error.message, error);
  }
  const first = frames[0];
  if (first === undefined || frames.length !== record.count) {
    return new Damage(record.from, `${record.count} entries`, String(frames.length));
  }
  for (let at = 0; at < frames.length; at += 1) {
    const frame = frames[at] ?? first;
    if (frame.group !== record.group || frame.index !== first.index + at) {
      return new Damage(
        record.from,
        `entry ${first.index + at} of group ${record.group}`,
        `entry ${frame.index} of group ${frame.group}`,
      );
    }
  }
  return { kind: "entries", group: groupId(record.group), frames };
}
