// The fast path for encoding a range reply's entries as MessagePack, straight from the buffers that hold them. The
// tokens are 0x90 + length, 0xdc and 0xdd for arrays, 0xc4 to 0xc6 for bytes, 0xcc to 0xce for unsigned integers, and
// 0xcb for a float 64.
//
// The input has two `sources` per entry: the buffers of its key and of its value. It also has eight `numbers` per
// entry: key start, key end, value start, value end, createRevision, modRevision, version and lease. Every `write…`
// function returns the offset after the bytes that it wrote.
import { shownLease } from "../lease-numbers.js";
import { ENTRY_FIELDS } from "../op.js";
import { SelfEncoding } from "../wire/self-encoding.js";
import { COLUMNS } from "./key-value-columns.js";
import type { KeyValue, KeyValueColumns } from "./key-value-columns.js";

/** The maximum encoded size of an entry without its key and value bytes. */
export const ENTRY_OVERHEAD_BYTES = 1 + 2 * 5 + 4 * 9;
/** Entries are encoded in groups of this many. A group that lies in one buffer takes the faster `writeRun`. */
const GROUP_ENTRIES = 32;
/** Byte strings up to this length are copied in a loop, which is faster than a native call. */
const LOOP_BYTES_MAX = 40;
/** `writeRun` is used only for entries up to this average size. For larger ones, a native copy is faster. */
const RUN_ENTRY_BYTES_MAX = 512;
/** Buffer's `copy` method is cached, because the global `Buffer` is a getter that V8 would call on every access. */
const { copy } = Buffer.prototype;

/** A range's entries, which are encoded as an array in the format of `keyValueToWire`. */
export class WireKeyValues extends SelfEncoding {
  readonly columns: KeyValueColumns;
  readonly bytesMax: number;

  constructor(columns: KeyValueColumns) {
    super();
    this.columns = columns;
    const { length, numbers } = columns;
    let bytes = 5 + length * ENTRY_OVERHEAD_BYTES;
    for (let at = 0; at < length * COLUMNS; at += COLUMNS)
      bytes +=
        (numbers[at + 1] as number) -
        (numbers[at] as number) +
        (numbers[at + 3] as number) -
        (numbers[at + 2] as number);
    this.bytesMax = bytes;
  }

  writeTo(target: Buffer, at: number): number {
    return writeColumns(this.columns, target, at);
  }
}

function writeColumns(columns: KeyValueColumns, target: Buffer, from: number): number {
  const view = viewOf(target);
  let at = writeArrayHead(target, from, columns.length);
  for (let first = 0; first < columns.length; first += GROUP_ENTRIES) {
    const end = Math.min(first + GROUP_ENTRIES, columns.length);
    const source = commonSource(columns, first, end);
    if (source === null) {
      for (let entry = first; entry < end; entry += 1) at = writeEntry(columns, entry, target, view, at);
    } else at = writeRun(columns.numbers, first, end, viewOf(source), view, at);
  }
  return at;
}

export function viewOf(bytes: Buffer): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
}

/**
 * Returns the buffer that holds all entries in [first, end). Returns null if the entries are in different buffers or
 * their average size exceeds RUN_ENTRY_BYTES_MAX.
 */
function commonSource({ numbers, sources }: KeyValueColumns, first: number, end: number): Buffer | null {
  const source = sources[2 * first] as Buffer;
  for (let at = 2 * first + 1; at < 2 * end; at += 1) if (sources[at] !== source) return null;
  const spanBytes = Math.abs(offsetAt(numbers, (end - 1) * COLUMNS) - offsetAt(numbers, first * COLUMNS));
  return spanBytes <= (end - first) * RUN_ENTRY_BYTES_MAX ? source : null;
}

/** Encodes entries that share one buffer. `copyWords` is faster than a native copy for up to about 500 bytes. */
function writeRun(
  numbers: Float64Array,
  first: number,
  end: number,
  source: DataView,
  view: DataView,
  from: number,
): number {
  let at = from;
  for (let column = first * COLUMNS; column < end * COLUMNS; column += COLUMNS) {
    view.setUint8(at++, 0x90 | ENTRY_FIELDS);
    // The first pass writes the key, and the second the value.
    for (let part = column; part < column + 4; part += 2) {
      const start = offsetAt(numbers, part);
      const to = offsetAt(numbers, part + 1);
      at = copyWords(source, start, to, view, writeBytesHead(view, at, to - start));
    }
    at = writeMetadata(numbers, column, view, at);
  }
  return at;
}

/**
 * Copies source[from, to) to `start` and returns the end offset. The bytes are moved as doubles, which are the widest
 * values that V8 can move without allocating.
 */
function copyWords(source: DataView, from: number, to: number, view: DataView, start: number): number {
  let next = from;
  let at = start;
  for (; next + 32 <= to; next += 32, at += 32) {
    const a = source.getFloat64(next, true);
    const b = source.getFloat64(next + 8, true);
    const c = source.getFloat64(next + 16, true);
    const d = source.getFloat64(next + 24, true);
    // Copying through a double may change the bits of a NaN, so a block that contains a NaN is copied as integers. One
    // test of the sum covers all four values, because a sum with a NaN is NaN.
    if (Number.isNaN(a + b + (c + d))) {
      for (let i = 0; i < 32; i += 4) view.setInt32(at + i, source.getInt32(next + i, true), true);
      continue;
    }
    view.setFloat64(at, a, true);
    view.setFloat64(at + 8, b, true);
    view.setFloat64(at + 16, c, true);
    view.setFloat64(at + 24, d, true);
  }
  for (; next + 4 <= to; next += 4, at += 4) view.setInt32(at, source.getInt32(next, true), true);
  while (next < to) view.setUint8(at++, source.getUint8(next++));
  return at;
}

function writeEntry(
  { numbers, sources }: KeyValueColumns,
  entry: number,
  target: Buffer,
  view: DataView,
  from: number,
): number {
  const column = entry * COLUMNS;
  target[from] = 0x90 | ENTRY_FIELDS;
  let at = from + 1;
  // Part 0 is the key, and part 1 is the value.
  for (let part = 0; part < 2; part += 1) {
    const start = offsetAt(numbers, column + 2 * part);
    const end = offsetAt(numbers, column + 2 * part + 1);
    const source = sources[2 * entry + part] as Buffer;
    at = writeBytesHead(view, at, end - start);
    if (end - start > LOOP_BYTES_MAX) at += copy.call(source, target, at, start, end);
    else for (let index = start; index < end; index += 1) target[at++] = source[index] as number;
  }
  return writeMetadata(numbers, column, view, at);
}

function writeMetadata(numbers: Float64Array, column: number, view: DataView, from: number): number {
  let at = writeNumber(view, from, numbers[column + 4] as number);
  at = writeNumber(view, at, numbers[column + 5] as number);
  at = writeNumber(view, at, numbers[column + 6] as number);
  return writeNumber(view, at, shownLease(numbers[column + 7] as number));
}

/** Writes the fields of an entry that is an object, without the head of their array. */
export function writeFields(entry: KeyValue, target: Buffer, view: DataView, from: number): number {
  let at = writeBytes(entry.value, target, view, writeBytes(entry.key, target, view, from));
  at = writeNumber(view, writeNumber(view, at, entry.createRevision), entry.modRevision);
  return writeNumber(view, writeNumber(view, at, entry.version), shownLease(entry.lease));
}

export function writeBytes(bytes: Uint8Array, target: Buffer, view: DataView, from: number): number {
  const at = writeBytesHead(view, from, bytes.length);
  target.set(bytes, at);
  return at + bytes.length;
}

/** Reads an offset as an integer. Without `| 0`, V8 would use floating point for all arithmetic on it. */
function offsetAt(numbers: Float64Array, column: number): number {
  return (numbers[column] as number) | 0;
}

export function writeArrayHead(target: Buffer, at: number, length: number): number {
  if (length < 16) {
    target[at] = 0x90 | length;
    return at + 1;
  }
  if (length < 0x1_00_00) return target.writeUInt16BE(length, target.writeUInt8(0xdc, at));
  return target.writeUInt32BE(length, target.writeUInt8(0xdd, at));
}

function writeBytesHead(view: DataView, at: number, length: number): number {
  return writeSized(view, at, 0xc4, length);
}

export function writeNumber(view: DataView, at: number, value: number): number {
  const uint32 = value >>> 0;
  if (uint32 !== value) {
    view.setUint8(at, 0xcb);
    view.setFloat64(at + 1, value);
    return at + 9;
  }
  if (uint32 >= 0x80) return writeSized(view, at, 0xcc, uint32);
  view.setUint8(at, uint32);
  return at + 1;
}

/** Writes `token`, `token + 1` or `token + 2`, followed by the value in 1, 2 or 4 bytes respectively. */
function writeSized(view: DataView, at: number, token: number, value: number): number {
  if (value < 0x1_00) {
    view.setUint16(at, (token << 8) | value);
    return at + 2;
  }
  if (value < 0x1_00_00) {
    view.setUint8(at, token + 1);
    view.setUint16(at + 1, value);
    return at + 3;
  }
  view.setUint8(at, token + 2);
  view.setUint32(at + 1, value);
  return at + 5;
}
