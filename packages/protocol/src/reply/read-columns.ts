// The fast path for decoding a range reply's entries. Each entry is a MessagePack array of two byte strings and four
// numbers. An entry is decoded into `COLUMNS` places of `numbers`: the start and end offsets of its key and of its
// value, and then its four numbers.
import { ProtocolError } from "../errors.js";
import { ENTRY_FIELDS } from "../op.js";
import type { FrameReader } from "../wire/frame-reader.js";
import { count, describe } from "../wire/values.js";
import { COLUMNS, FrameKeyValues } from "./key-value-columns.js";

// MessagePack's type bytes. A byte up to FIXINT_MAX is itself the number.
const FIXINT_MAX = 0x7f;
const FIXARRAY = 0x90;
const BIN_8 = 0xc4;
const BIN_16 = 0xc5;
const UINT_8 = 0xcc;
const UINT_16 = 0xcd;
const UINT_32 = 0xce;

/** The smallest encoded entry: the headers of the entry, key and value, and four one-byte numbers. */
const ENTRY_BYTES_MIN = 9;
/**
 * The encoded size of four 32-bit numbers. `readUsualEntry` reads them without a bounds check, so it gives up if fewer
 * bytes than this remain in the frame.
 */
const NUMBERS_BYTES_MAX = 20;

/**
 * Reads the entries of a range at nesting level `depth`, without allocating an object or view per entry.
 * @throws {ProtocolError} if the entries are malformed.
 */
export function readColumns(reader: FrameReader, depth: number): FrameKeyValues {
  const length = reader.arrayHead();
  if (length < 0) throw wanted("the keys with their values are", reader.value(depth), "an array is");
  // Check the claimed length against the frame's size before allocating for it (C6).
  if (length * ENTRY_BYTES_MIN > reader.frame.length - reader.at)
    throw new ProtocolError(`the frame is cut short: it cannot hold ${length} keys with their values`);
  const entries = new FrameKeyValues(reader.frame, length);
  const { frame, numbers } = entries;
  const view = new DataView(frame.buffer, frame.byteOffset, frame.length);
  for (let column = 0; column < numbers.length; column += COLUMNS) {
    const end = readUsualEntry(view, reader.at, numbers, column);
    if (end >= 0) reader.passTo(end);
    else readEntry(reader, depth + 1, numbers, column);
  }
  return entries;
}

/**
 * Reads the entry at `from` three times faster than `readEntry`, and returns its end offset. Returns -1 if the entry is
 * malformed, has a large value or number, or is near the end of the frame. `readEntry` handles those cases.
 */
function readUsualEntry(view: DataView, from: number, numbers: Float64Array, column: number): number {
  const last = view.byteLength - NUMBERS_BYTES_MAX;
  if (from > last || view.getUint8(from) !== (FIXARRAY | ENTRY_FIELDS)) return -1;
  let at = from + 1;
  // The first pass reads the key, and the second the value.
  for (let part = column; part < column + 4; part += 2) {
    const token = view.getUint8(at);
    if (token !== BIN_8 && token !== BIN_16) return -1;
    const length = token === BIN_8 ? view.getUint8(at + 1) : view.getUint16(at + 1);
    const start = token === BIN_8 ? at + 2 : at + 3;
    at = start + length;
    if (at > last) return -1;
    numbers[part] = start;
    numbers[part + 1] = at;
  }
  for (let field = column + 4; field < column + COLUMNS; field += 1) {
    const token = view.getUint8(at);
    if (token <= FIXINT_MAX) numbers[field] = token;
    else if (token === UINT_32) numbers[field] = view.getUint32(at + 1);
    else if (token === UINT_16) numbers[field] = view.getUint16(at + 1);
    else if (token === UINT_8) numbers[field] = view.getUint8(at + 1);
    else return -1;
    // The three `UINT` tokens are consecutive, and are followed by 1, 2 and 4 bytes.
    const payloadBytes = token <= FIXINT_MAX ? 0 : 1 << (token - UINT_8);
    at += 1 + payloadBytes;
  }
  return at;
}

function readEntry(reader: FrameReader, depth: number, numbers: Float64Array, at: number): void {
  const fields = reader.arrayHead();
  if (fields !== ENTRY_FIELDS) {
    const found = fields < 0 ? reader.value(depth) : reader.values(fields, depth + 1);
    throw wanted("a key with its value is", found, `an array of ${ENTRY_FIELDS} is`);
  }
  const inside = depth + 1;
  numbers[at] = passBytes(reader, inside, "a key is");
  numbers[at + 1] = reader.at;
  numbers[at + 2] = passBytes(reader, inside, "a value is");
  numbers[at + 3] = reader.at;
  numbers[at + 4] = count(reader.value(inside), "the create revision");
  numbers[at + 5] = count(reader.value(inside), "the modify revision");
  numbers[at + 6] = count(reader.value(inside), "the version");
  numbers[at + 7] = count(reader.value(inside), "the lease");
}

function passBytes(reader: FrameReader, depth: number, subject: string): number {
  const from = reader.passBytes();
  if (from < 0) throw wanted(subject, reader.value(depth), "bytes are");
  return from;
}

function wanted(subject: string, found: unknown, expected: string): ProtocolError {
  return new ProtocolError(`${subject} ${describe(found)}: ${expected} expected`);
}
