import { compareBytes } from "./bytes.js";

/** The keys in [start, end), in byte order. A null `end` means that there is no upper bound. */
export interface KeyRange {
  /** The first key of the range. */
  readonly start: Uint8Array;
  /** The key before which the range ends, or null. */
  readonly end: Uint8Array | null;
}

/** Returns the range of all keys that begin with `prefix`. */
export function prefixRange(prefix: Uint8Array): KeyRange {
  let length = prefix.length;
  while (length > 0 && prefix[length - 1] === 0xff) length -= 1;
  if (length === 0) return { start: prefix, end: null };
  const end = Buffer.from(prefix.subarray(0, length));
  end[length - 1] = (end[length - 1] ?? 0) + 1;
  return { start: prefix, end };
}

/** Returns the range that contains only `key`. Its end is `key` plus a zero byte, the next key in byte order. */
export function singleKey(key: Uint8Array): KeyRange {
  const end = new Uint8Array(key.length + 1);
  end.set(key);
  return { start: key, end };
}

/** Whether the range contains its start key and nothing else. */
export function isSingleKey(range: KeyRange): boolean {
  const { start, end } = range;
  if (end === null || end.length !== start.length + 1 || end[start.length] !== 0) return false;
  for (let i = 0; i < start.length; i++) if (start[i] !== end[i]) return false;
  return true;
}

export function rangeContains(range: KeyRange, key: Uint8Array): boolean {
  return compareBytes(key, range.start) >= 0 && (range.end === null || compareBytes(key, range.end) < 0);
}

export function rangesIntersect(a: KeyRange, b: KeyRange): boolean {
  if (isEmptyRange(a) || isEmptyRange(b)) return false;
  return (
    (b.end === null || compareBytes(a.start, b.end) < 0) &&
    (a.end === null || compareBytes(b.start, a.end) < 0)
  );
}

export function isEmptyRange(range: KeyRange): boolean {
  return range.end !== null && compareBytes(range.start, range.end) >= 0;
}
