import { COLUMNS } from "@raftkv/protocol";
import type { FrameKeyValues } from "@raftkv/protocol";
import { KeyValue } from "./key-value.js";

// A range reply arrives as its `frame` of bytes, and a table of `numbers` with a row of `COLUMNS` for each entry. These
// are the columns. The first four are offsets in the frame, where each entry's value lies after its key.
const KEY_FROM = 0;
const KEY_TO = 1;
const VALUE_FROM = 2;
const VALUE_TO = 3;
const CREATE_REVISION = 4;
const MOD_REVISION = 5;
const VERSION = 6;
const LEASE = 7;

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

/** Builds the entries of a range reply. Their bytes are views into blocks (see `BLOCK_BYTES`). */
export function entriesFromReply({ frame, length, numbers }: FrameKeyValues, asText: boolean): KeyValue[] {
  const entries: KeyValue[] = [];
  const view = new DataView(frame.buffer, frame.byteOffset, frame.length);
  /** The current block is a copy of the frame's bytes in [blockFrom, blockTo). */
  let block = new ArrayBuffer(0);
  let blockFrom = 0;
  let blockTo = 0;
  /** The block's keys as one text, or null if there is none, and where the next key begins in that text. */
  let keysText: string | null = null;
  let textFrom = 0;
  for (let row = 0; entries.length < length; row += COLUMNS) {
    const keyFrom = wholeAt(numbers, row + KEY_FROM);
    const keyTo = wholeAt(numbers, row + KEY_TO);
    const valueFrom = wholeAt(numbers, row + VALUE_FROM);
    const valueTo = wholeAt(numbers, row + VALUE_TO);
    const beginsBlock = valueTo > blockTo;
    if (beginsBlock) {
      blockFrom = keyFrom;
      blockTo = endOfBlock(numbers, row, blockFrom);
      block = new Uint8Array(frame.subarray(blockFrom, blockTo)).buffer;
      keysText = asText ? keysAsText(view, numbers, row, blockTo) : null;
      textFrom = 0;
    }
    const textTo = textFrom + keyTo - keyFrom;
    const key = asText
      ? (keysText?.slice(textFrom, textTo) ?? frame.toString(undefined, keyFrom, keyTo))
      : new Uint8Array(block, keyFrom - blockFrom, keyTo - keyFrom);
    textFrom = textTo;
    const value = new Uint8Array(block, valueFrom - blockFrom, valueTo - valueFrom);
    METADATA.createRevision = wholeAt(numbers, row + CREATE_REVISION);
    METADATA.modRevision = wholeAt(numbers, row + MOD_REVISION);
    METADATA.version = wholeAt(numbers, row + VERSION);
    METADATA.lease = wholeAt(numbers, row + LEASE);
    entries.push(new KeyValue(key, value, METADATA));
  }
  return entries;
}

/**
 * Decodes all keys of a block as one string, which is several times faster than decoding each key. Returns null if the
 * keys do not fit in `KEYS`, or if a multi-byte character makes string offsets differ from byte offsets.
 */
function keysAsText(frame: DataView, numbers: Float64Array, firstRow: number, end: number): string | null {
  let length = 0;
  for (let row = firstRow; row < numbers.length; row += COLUMNS) {
    if ((numbers[row + VALUE_TO] as number) > end) break;
    const keyFrom = wholeAt(numbers, row + KEY_FROM);
    const keyTo = wholeAt(numbers, row + KEY_TO);
    if (length + keyTo - keyFrom > BLOCK_BYTES) return null;
    // The key is appended to `KEYS` four bytes at a time, and its rest byte by byte.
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

/** Returns the end offset of the block that starts at the offset `from`. It holds at least the entry of `firstRow`. */
function endOfBlock(numbers: Float64Array, firstRow: number, from: number): number {
  let to = numbers[firstRow + VALUE_TO] as number;
  for (let row = firstRow + COLUMNS; row < numbers.length; row += COLUMNS) {
    const end = numbers[row + VALUE_TO] as number;
    if (end - from > BLOCK_BYTES) break;
    to = end;
  }
  return to;
}
