import { NO_BYTES, writeVarint } from "@raftkv/base";
import { compareKeys } from "./key-order.js";

/**
 * An entry is a key with its value, or a removal (tombstone). It has the same layout in memory and on disk:
 *
 *     varint  length of the key
 *     varint  length of the value plus 1, or 0 for a removal
 *     key, value
 */
const VARINT_BYTES_MAX = 5;
export const LENGTHS_BYTES_MAX = 2 * VARINT_BYTES_MAX;
const INITIAL_BYTES = 4_096;
/** Up to this length a loop is faster than `Buffer.copy`, which creates a view first. */
const SHORT_BYTES = 48;
/** Cached because the global `Buffer` is a getter, which V8 would call on every use. */
const { copy } = Buffer.prototype;

/** The offsets of an entry's parts. Instances are reused to avoid allocations. */
export class EntryOffsets {
  keyFrom = 0;
  keyTo = 0;
  to = 0;
  isRemoval = false;

  /** Decodes the lengths of the entry at `from`. Returns false if the entry would extend beyond `end`. */
  read(bytes: Buffer, from: number, end: number): boolean {
    let at = from;
    let keyLength = bytes[at++] ?? 0;
    if (keyLength >= 0x80) {
      keyLength = readRest(bytes, at, keyLength);
      at = restEnd;
    }
    let valueLength = bytes[at++] ?? 0;
    if (valueLength >= 0x80) {
      valueLength = readRest(bytes, at, valueLength);
      at = restEnd;
    }
    this.keyFrom = at;
    this.keyTo = at + keyLength;
    this.isRemoval = valueLength === 0;
    this.to = this.keyTo + (valueLength === 0 ? 0 : valueLength - 1);
    return this.to <= end;
  }
}

/** The second result of `readRest`: the offset after the varint. Returning a pair would allocate an object. */
let restEnd = 0;

/** Reads the rest of a varint that began with the byte `first`. An overlong varint gives an impossibly large value. */
function readRest(bytes: Buffer, from: number, first: number): number {
  let value = first & 0x7f;
  let scale = 128;
  let at = from;
  for (; at < from + VARINT_BYTES_MAX; at++) {
    const byte = bytes[at] ?? 0;
    value += (byte & 0x7f) * scale;
    scale *= 128;
    if (byte < 0x80) {
      restEnd = at + 1;
      return value;
    }
  }
  restEnd = at;
  return Number.MAX_SAFE_INTEGER;
}

/** Copies source[from, to) to offset `at` of a different buffer. */
export function copyBytes(source: Uint8Array, from: number, to: number, target: Buffer, at: number): void {
  // `copy` works on any Uint8Array, and is faster than creating a view for `set`.
  if (to - from > SHORT_BYTES) {
    copy.call(source, target, at, from, to);
    return;
  }
  let i = from;
  let next = at;
  // V8 rechecks both buffers in each iteration, so unrolling makes this loop a third faster.
  for (; i + 4 <= to; i += 4, next += 4) {
    target[next] = source[i] ?? 0;
    target[next + 1] = source[i + 1] ?? 0;
    target[next + 2] = source[i + 2] ?? 0;
    target[next + 3] = source[i + 3] ?? 0;
  }
  for (; i < to; i++, next++) target[next] = source[i] ?? 0;
}

/** Copies bytes whose view would keep a large buffer in memory. A small copy comes from a pool. */
export function copyOf(bytes: Buffer, from: number, to: number): Buffer {
  if (from === to) return NO_BYTES;
  const target = Buffer.allocUnsafe(to - from);
  copyBytes(bytes, from, to, target, 0);
  return target;
}

/** Returns `bytes` if it can take `more` bytes after `used`, otherwise a larger copy. */
export function withCapacity(bytes: Buffer, used: number, more: number): Buffer {
  if (used + more <= bytes.length) return bytes;
  const larger = Buffer.allocUnsafeSlow(Math.max(2 * bytes.length, used + more, INITIAL_BYTES));
  bytes.copy(larger, 0, 0, used);
  return larger;
}

/** A point-in-time view of entries in ascending key order, without duplicate keys. */
export interface EntryView {
  readonly bytes: Buffer;
  readonly starts: readonly number[];
  readonly count: number;
}

/** Returns the index of the first entry whose key is at or after `key`. */
export function lowerBound({ bytes, starts, count }: EntryView, key: Buffer): number {
  const offsets = new EntryOffsets();
  let low = 0;
  let high = count;
  while (low < high) {
    const middle = (low + high) >>> 1;
    offsets.read(bytes, starts[middle] ?? 0, bytes.length);
    if (compareKeys(bytes, offsets.keyFrom, offsets.keyTo, key, 0, key.length) < 0) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Returns a view of the key's value, null for a removal, or undefined if there is no entry. */
export function findEntry(view: EntryView, key: Buffer): Buffer | null | undefined {
  const at = lowerBound(view, key);
  if (at === view.count) return undefined;
  const offsets = new EntryOffsets();
  offsets.read(view.bytes, view.starts[at] ?? 0, view.bytes.length);
  if (compareKeys(view.bytes, offsets.keyFrom, offsets.keyTo, key, 0, key.length) !== 0) return undefined;
  return offsets.isRemoval ? null : view.bytes.subarray(offsets.keyTo, offsets.to);
}

/** Produces entries in ascending key order, without duplicate keys. */
export interface EntrySource {
  /** An upper bound on the number of entries. */
  readonly countMax: number;
  /** The current entry is bytes[from, offsets.to). */
  readonly bytes: Buffer;
  readonly from: number;
  readonly offsets: EntryOffsets;
  /** Advances to the next entry, which stays valid until the next call. Returns false at the end. */
  next(): boolean;
}

export class ListedEntries implements EntrySource {
  readonly countMax: number;
  readonly bytes: Buffer;
  from = 0;
  readonly offsets = new EntryOffsets();
  readonly #starts: readonly number[];
  #at = 0;

  constructor({ bytes, starts, count }: EntryView) {
    this.countMax = count;
    this.bytes = bytes;
    this.#starts = starts;
  }

  next(): boolean {
    if (this.#at === this.countMax) return false;
    this.from = this.#starts[this.#at] ?? 0;
    this.offsets.read(this.bytes, this.from, this.bytes.length);
    this.#at += 1;
    return true;
  }
}

/** A list of entries in insertion order until `sort` is called. Later changes do not affect existing views. */
export class EntryList {
  /** True once `put` has been given a value, and not only removals. */
  hasValues = false;
  #bytes = NO_BYTES;
  #usedBytes = 0;
  #starts: number[] = [];
  #isAscending = true;
  /** True if the entries are stored contiguously in list order. */
  #isDense = true;
  #lastKeyFrom = 0;
  #lastKeyTo = 0;

  get byteLength(): number {
    return this.#usedBytes;
  }

  get count(): number {
    return this.#starts.length;
  }

  put(key: Buffer, value: Buffer | null): void {
    this.hasValues ||= value !== null;
    const valueBytes = value?.length ?? 0;
    const bytes = withCapacity(this.#bytes, this.#usedBytes, LENGTHS_BYTES_MAX + key.length + valueBytes);
    this.#bytes = bytes;
    let at = writeVarint(bytes, this.#usedBytes, key.length);
    at = writeVarint(bytes, at, value === null ? 0 : valueBytes + 1);
    copyBytes(key, 0, key.length, bytes, at);
    if (value !== null) copyBytes(value, 0, valueBytes, bytes, at + key.length);
    this.#noteKey(at, at + key.length);
    this.#starts.push(this.#usedBytes);
    this.#usedBytes = at + key.length + valueBytes;
  }

  /** Sorts the entries by key. If a key was added more than once, the last entry wins. */
  sort(): void {
    if (this.#isAscending) return;
    this.#isDense = false;
    const bytes = this.#bytes;
    const a = new EntryOffsets();
    const b = new EntryOffsets();
    const compare = (startA: number, startB: number): number => {
      a.read(bytes, startA, this.#usedBytes);
      b.read(bytes, startB, this.#usedBytes);
      return compareKeys(bytes, a.keyFrom, a.keyTo, bytes, b.keyFrom, b.keyTo);
    };
    const sorted = this.#starts.slice().sort((x, y) => compare(x, y) || x - y);
    this.#starts = sorted.filter((start, i) => {
      const next = sorted[i + 1];
      return next === undefined || compare(start, next) !== 0;
    });
    this.#isAscending = true;
    a.read(bytes, this.#starts.at(-1) ?? 0, this.#usedBytes);
    this.#lastKeyFrom = a.keyFrom;
    this.#lastKeyTo = a.keyTo;
  }

  /** Merges the sorted list `other` into this sorted list. If both have a key, the entry from `other` wins. */
  addAll(other: EntryList): void {
    if (this.#canAppend(other)) {
      this.#append(other);
      return;
    }
    const offsets = new EntryOffsets();
    for (const start of other.#starts) {
      offsets.read(other.#bytes, start, other.#usedBytes);
      const bytes = withCapacity(this.#bytes, this.#usedBytes, offsets.to - start);
      this.#bytes = bytes;
      copyBytes(other.#bytes, start, offsets.to, bytes, this.#usedBytes);
      const shift = this.#usedBytes - start;
      this.#noteKey(offsets.keyFrom + shift, offsets.keyTo + shift);
      this.#starts.push(this.#usedBytes);
      this.#usedBytes += offsets.to - start;
    }
    this.sort();
  }

  /** Returns true if `other` can simply be appended, because it is contiguous and its keys all sort after ours. */
  #canAppend(other: EntryList): boolean {
    if (!other.#isDense || other.count === 0) return false;
    if (this.count === 0) return true;
    const offsets = new EntryOffsets();
    const bytes = other.#bytes;
    offsets.read(bytes, other.#starts[0] ?? 0, other.#usedBytes);
    return (
      compareKeys(this.#bytes, this.#lastKeyFrom, this.#lastKeyTo, bytes, offsets.keyFrom, offsets.keyTo) < 0
    );
  }

  #append(other: EntryList): void {
    const from = this.#usedBytes;
    this.#bytes = withCapacity(this.#bytes, from, other.#usedBytes);
    other.#bytes.copy(this.#bytes, from, 0, other.#usedBytes);
    for (const start of other.#starts) this.#starts.push(from + start);
    this.#usedBytes += other.#usedBytes;
    this.#lastKeyFrom = from + other.#lastKeyFrom;
    this.#lastKeyTo = from + other.#lastKeyTo;
  }

  view(): EntryView {
    return { bytes: this.#bytes, starts: this.#starts, count: this.#starts.length };
  }

  /** Remembers the key that is being added, and whether the list is still in order. */
  #noteKey(from: number, to: number): void {
    const bytes = this.#bytes;
    if (this.#starts.length > 0 && this.#isAscending)
      this.#isAscending = compareKeys(bytes, this.#lastKeyFrom, this.#lastKeyTo, bytes, from, to) < 0;
    this.#lastKeyFrom = from;
    this.#lastKeyTo = to;
  }
}
