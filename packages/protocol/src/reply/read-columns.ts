import { ProtocolError } from "../errors.js";
import { ENTRY_FIELDS } from "../op.js";
import type { FrameReader } from "../wire/frame-reader.js";
import { count, describe } from "../wire/values.js";
import { COLUMNS, FrameKeyValues } from "./key-value-columns.js";

/** The heads of an entry, its key and its value, and four small numbers. */
const ENTRY_BYTES_MIN = 9;

/**
 * Reads the entries of a range, which stand within `depth` arrays, without an object or a view for each.
 * @throws {ProtocolError} they are no array of key-values.
 */
export function readColumns(reader: FrameReader, depth: number): FrameKeyValues {
  const length = reader.arrayHead();
  if (length < 0) throw wanted("the keys with their values are", reader.value(depth), "an array is");
  // Nothing is reserved for entries that the frame has no bytes for (C6).
  if (length * ENTRY_BYTES_MIN > reader.frame.length - reader.at)
    throw new ProtocolError(`the frame is cut short: it cannot hold ${length} keys with their values`);
  const entries = new FrameKeyValues(reader.frame, length);
  for (let index = 0; index < length; index += 1)
    readEntry(reader, depth + 1, entries.numbers, index * COLUMNS);
  return entries;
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
  return new ProtocolError(`${subject} ${describe(found)}: ${expected} wanted`);
}
