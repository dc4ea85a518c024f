import { COLUMNS } from "@raftkv/protocol";
import type { FrameKeyValues } from "@raftkv/protocol";
import { KeyValue } from "./key-value.js";

/** Filled again and again. */
const FACTS = { createRevision: 0, modRevision: 0, version: 0, lease: 0 };
/**
 * Entries that lie next to each other in a frame are copied together, up to so many bytes: a buffer for each would take as long as all the rest. So who keeps one value
 * keeps no more than this, and not the whole frame (J).
 */
const SHARED_BYTES = 16 * 1024;

/** The keys of what is copied together, end to end. Filled again and again. */
const KEYS = Buffer.allocUnsafeSlow(SHARED_BYTES);
const KEYS_VIEW = new DataView(KEYS.buffer);

/** What a range found, as the caller gets it. */
export function entriesFromReply({ frame, length, numbers }: FrameKeyValues, asText: boolean): KeyValue[] {
  const entries: KeyValue[] = [];
  const view = new DataView(frame.buffer, frame.byteOffset, frame.length);
  let copy = new ArrayBuffer(0);
  /** Of what was copied, in the frame. */
  let [from, to] = [0, 0];
  /** The keys of what was copied, and where in them the next one begins. */
  let keys: string | null = null;
  let nextKey = 0;
  for (let at = 0; entries.length < length; at += COLUMNS) {
    const [keyFrom, keyTo] = [wholeAt(numbers, at), wholeAt(numbers, at + 1)];
    const [valueFrom, valueTo] = [wholeAt(numbers, at + 2), wholeAt(numbers, at + 3)];
    if (valueTo > to) {
      from = keyFrom;
      to = endOfShared(numbers, at, from);
      copy = new Uint8Array(frame.subarray(from, to)).buffer;
      keys = asText ? keysAsText(view, numbers, at, to) : null;
      nextKey = 0;
    }
    const keyEnd = nextKey + keyTo - keyFrom;
    const key = asText
      ? (keys?.slice(nextKey, keyEnd) ?? frame.toString(undefined, keyFrom, keyTo))
      : new Uint8Array(copy, keyFrom - from, keyTo - keyFrom);
    nextKey = keyEnd;
    const value = new Uint8Array(copy, valueFrom - from, valueTo - valueFrom);
    FACTS.createRevision = wholeAt(numbers, at + 4);
    FACTS.modRevision = wholeAt(numbers, at + 5);
    FACTS.version = wholeAt(numbers, at + 6);
    FACTS.lease = wholeAt(numbers, at + 7);
    entries.push(new KeyValue(key, value, FACTS));
  }
  return entries;
}

/**
 * The keys of the entries from `first` on that end by `end`, as one string: a call for each takes several times as long. Null where a character takes several bytes, or keys are too long for
 * that: a text of as many characters as there are bytes has one of each.
 */
function keysAsText(frame: DataView, numbers: Float64Array, first: number, end: number): string | null {
  let length = 0;
  for (let at = first; at < numbers.length && (numbers[at + 3] as number) <= end; at += COLUMNS) {
    const [keyFrom, keyTo] = [wholeAt(numbers, at), wholeAt(numbers, at + 1)];
    if (length + keyTo - keyFrom > SHARED_BYTES) return null;
    let i = keyFrom;
    for (; i + 4 <= keyTo; i += 4, length += 4) KEYS_VIEW.setInt32(length, frame.getInt32(i, true), true);
    while (i < keyTo) KEYS_VIEW.setUint8(length++, frame.getUint8(i++));
  }
  const text = KEYS.toString(undefined, 0, length);
  return text.length === length ? text : null;
}

/** What comes out of a `Float64Array` is a floating-point number to V8: each field that keeps one would be an object more. */
function wholeAt(numbers: Float64Array, at: number): number {
  const number = numbers[at] as number;
  const whole = number | 0;
  return whole === number ? whole : number;
}

/** Where the last entry ends that is copied with the one at `first`. */
function endOfShared(numbers: Float64Array, first: number, from: number): number {
  let to = numbers[first + 3] as number;
  for (let at = first + COLUMNS; at < numbers.length; at += COLUMNS) {
    const end = numbers[at + 3] as number;
    if (end - from > SHARED_BYTES) break;
    to = end;
  }
  return to;
}
