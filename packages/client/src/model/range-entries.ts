import { COLUMNS } from "@raftkv/protocol";
import type { FrameKeyValues } from "@raftkv/protocol";
import { KeyValue } from "./key-value.js";

/** A scratch object that is reused for every entry. */
const METADATA = { createRevision: 0, modRevision: 0, version: 0, lease: 0 };
/**
 * Adjacent entries are copied out of the frame together, in blocks of up to this size. A copy per entry would double
 * the decoding time. Without any copy, one value that the caller retains would keep the whole frame in memory (J).
 */
const BLOCK_BYTES = 16 * 1024;

/** A scratch buffer for the concatenated keys of one block. */
const KEYS = Buffer.allocUnsafeSlow(BLOCK_BYTES);
const KEYS_VIEW = new DataView(KEYS.buffer);

/**
 * Builds the entries of a range reply. `numbers` has `COLUMNS` numbers for each entry: the start and end offsets in
 * `frame` of its key (0, 1) and value (2, 3), then createRevision, modRevision, version and lease (4 to 7).
 */
export function entriesFromReply({ frame, length, numbers }: FrameKeyValues, asText: boolean): KeyValue[] {
  const entries: KeyValue[] = [];
  const view = new DataView(frame.buffer, frame.byteOffset, frame.length);
  let block = new ArrayBuffer(0);
  /** The offsets of the current block in the frame. */
  let [from, to] = [0, 0];
  /** The concatenated keys of the current block, and the offset of the next key in that string. */
  let keys: string | null = null;
  let keyStart = 0;
  for (let at = 0; entries.length < length; at += COLUMNS) {
    const [keyFrom, keyTo] = [wholeAt(numbers, at), wholeAt(numbers, at + 1)];
    const [valueFrom, valueTo] = [wholeAt(numbers, at + 2), wholeAt(numbers, at + 3)];
    if (valueTo > to) {
      from = keyFrom;
      to = endOfBlock(numbers, at, from);
      block = new Uint8Array(frame.subarray(from, to)).buffer;
      keys = asText ? keysAsText(view, numbers, at, to) : null;
      keyStart = 0;
    }
    const keyEnd = keyStart + keyTo - keyFrom;
    const key = asText
      ? (keys?.slice(keyStart, keyEnd) ?? frame.toString(undefined, keyFrom, keyTo))
      : new Uint8Array(block, keyFrom - from, keyTo - keyFrom);
    keyStart = keyEnd;
    const value = new Uint8Array(block, valueFrom - from, valueTo - valueFrom);
    METADATA.createRevision = wholeAt(numbers, at + 4);
    METADATA.modRevision = wholeAt(numbers, at + 5);
    METADATA.version = wholeAt(numbers, at + 6);
    METADATA.lease = wholeAt(numbers, at + 7);
    entries.push(new KeyValue(key, value, METADATA));
  }
  return entries;
}

/**
 * Decodes all keys of a block as one string, which is several times faster than decoding each key. Returns null if the
 * keys do not fit in `KEYS`, or if a multi-byte character makes string offsets differ from byte offsets.
 */
function keysAsText(frame: DataView, numbers: Float64Array, first: number, end: number): string | null {
  let length = 0;
  for (let at = first; at < numbers.length && (numbers[at + 3] as number) <= end; at += COLUMNS) {
    const [keyFrom, keyTo] = [wholeAt(numbers, at), wholeAt(numbers, at + 1)];
    if (length + keyTo - keyFrom > BLOCK_BYTES) return null;
    let i = keyFrom;
    for (; i + 4 <= keyTo; i += 4, length += 4) KEYS_VIEW.setInt32(length, frame.getInt32(i, true), true);
    while (i < keyTo) KEYS_VIEW.setUint8(length++, frame.getUint8(i++));
  }
  const text = KEYS.toString(undefined, 0, length);
  return text.length === length ? text : null;
}

/** Returns `numbers[at]` as an int32 if it fits, because V8 would allocate a heap object to store a float. */
function wholeAt(numbers: Float64Array, at: number): number {
  const number = numbers[at] as number;
  const whole = number | 0;
  return whole === number ? whole : number;
}

/** Returns the end offset of the block that starts with the entry at `first`. */
function endOfBlock(numbers: Float64Array, first: number, from: number): number {
  let to = numbers[first + 3] as number;
  for (let at = first + COLUMNS; at < numbers.length; at += COLUMNS) {
    const end = numbers[at + 3] as number;
    if (end - from > BLOCK_BYTES) break;
    to = end;
  }
  return to;
}
