import type { KeyRange } from "./model.js";

/** Returns the range that contains only `key`. Its end is `key` plus a zero byte, the next key in byte order. */
export function singleKey(key: Uint8Array): KeyRange {
  const end = Buffer.allocUnsafe(key.length + 1);
  end.set(key);
  end[key.length] = 0;
  return { start: key, end };
}

export function isSingleKey({ start, end }: KeyRange): boolean {
  if (end === null || end.length !== start.length + 1 || end[start.length] !== 0) return false;
  return Buffer.compare(start, end.subarray(0, start.length)) === 0;
}

/** Returns the range of all keys that start with `prefix`. */
export function prefixRange(prefix: Uint8Array): KeyRange {
  let length = prefix.length;
  while (length > 0 && prefix[length - 1] === 0xff) length -= 1;
  if (length === 0) return { start: prefix, end: null };
  const end = Buffer.from(prefix.subarray(0, length));
  end[length - 1] = (end[length - 1] ?? 0) + 1;
  return { start: prefix, end };
}

/** Encodes a range as its start and its end. The end is nil for a single key, and true for no upper bound. */
export function rangeToWire(range: KeyRange): readonly [Uint8Array, Uint8Array | true | null] {
  if (range.end === null) return [range.start, true];
  return [range.start, isSingleKey(range) ? null : range.end];
}
