import type { KeyRange } from "@raftkv/base";

/**
 * The key layout of LevelDB and the sorted tables (see docs/internals/storage-format.md). The user key always comes
 * last, unescaped, after a fixed-length prefix. Keys are therefore unambiguous and sort in user key order (S7).
 */
export const ATTACHED = 0x41; // "A": the lease index
const BARRIER = 0x42; // "B": see BARRIER_KEY
export const CHANGE = 0x48; // "H": the history of changes
export const LATEST = 0x4c; // "L": the latest version of each key

const TWO_POW_32 = 2 ** 32;
/** The prefix of an `H` or `A` key: that letter, then the revision or the lease id in 8 bytes, big-endian. */
const NUMBERED_PREFIX_BYTES = 9;
export const CHANGE_PREFIX_BYTES = NUMBERED_PREFIX_BYTES;

export const LATEST_PREFIX_BYTES = 1;

/** A half-open key range, in the form that LevelDB's iterators accept. */
export interface RecordRange {
  readonly gte: Buffer;
  readonly lt: Buffer;
}

export const MARKED = 0x82;
/**
 * A placeholder value for records that need only a key. The value is one byte rather than empty, because classic-level
 * 3.0 leaks 32 bytes for each empty value. Stores written by earlier releases still contain empty placeholders.
 */
export const MARK = Buffer.from([MARKED]);

/** Returns true if the record is a MARK. A MARK stored in place of a change means that the change was removed. */
export function isMark(record: Buffer): boolean {
  return record.length === 0 || record[0] === MARKED;
}

/**
 * A dummy key. LevelDB reports a failed flush only on the next write, so this key is written after a flush (S2). Use
 * this key only while nothing else writes to the database.
 */
export const BARRIER_KEY = Buffer.from([BARRIER]);

/** This range sorts after every key, so compacting it only flushes LevelDB's write buffer (S2). */
export const EMPTY_RANGE = { start: Buffer.from([0xff, 0x00]), end: Buffer.from([0xff, 0x01]) } as const;

/** The start of the `L` keys, which sort after all other keys. */
export const LATEST_BEGIN = Buffer.from([LATEST]);

export function isLatestKey(key: Buffer): boolean {
  return key[0] === LATEST;
}

export function isChange(key: Buffer): boolean {
  return key[0] === CHANGE;
}

export const ALL_ATTACHED: RecordRange = { gte: Buffer.from([ATTACHED]), lt: Buffer.from([ATTACHED + 1]) };
export const ALL_LATEST: RecordRange = { gte: Buffer.from([LATEST]), lt: Buffer.from([LATEST + 1]) };
export const ALL_CHANGES: RecordRange = { gte: Buffer.from([CHANGE]), lt: Buffer.from([CHANGE + 1]) };

export function latestIn(range: KeyRange): RecordRange {
  const { start, end } = range;
  return { gte: latestKey(start), lt: end === null ? Buffer.from([LATEST + 1]) : latestKey(end) };
}

export function latestKey(key: Uint8Array): Buffer {
  const target = Buffer.allocUnsafe(LATEST_PREFIX_BYTES + key.length);
  target[0] = LATEST;
  target.set(key, LATEST_PREFIX_BYTES);
  return target;
}

export function changeKey(revision: number, key: Buffer): Buffer {
  return numberedKey(CHANGE, revision, key);
}

export function attachedKey(lease: number, key: Buffer): Buffer {
  return numberedKey(ATTACHED, lease, key);
}

/** Returns the range of the changes in the revisions [from, to). */
export function changesIn(from: number, to: number): RecordRange {
  return { gte: numberedKey(CHANGE, from, NO_KEY), lt: numberedKey(CHANGE, to, NO_KEY) };
}

export function changesAfter(revision: number): RecordRange {
  return { gte: numberedKey(CHANGE, revision + 1, NO_KEY), lt: Buffer.from([CHANGE + 1]) };
}

export function attachedTo(lease: number): RecordRange {
  return { gte: numberedKey(ATTACHED, lease, NO_KEY), lt: numberedKey(ATTACHED, lease + 1, NO_KEY) };
}

export function keyOfLatest(record: Buffer): Buffer {
  return record.subarray(LATEST_PREFIX_BYTES);
}

/** Returns a view of the user key in a change key or a lease index key. */
export function userKeyOf(record: Buffer): Buffer {
  return record.subarray(NUMBERED_PREFIX_BYTES);
}

export function revisionOfChange(record: Buffer, at = 0): number {
  const high = record.readUInt32BE(at + 1);
  const low = record.readUInt32BE(at + 5);
  // Skipping the multiplication lets V8 represent the result as a small integer instead of a double.
  return high === 0 ? low : high * TWO_POW_32 + low;
}

/** Writes the prefix of a change key at `at`, and returns the offset for the user key. */
export function writeChangePrefix(target: Buffer, at: number, revision: number): number {
  return writePrefix(target, at, CHANGE, revision);
}

const NO_KEY = Buffer.alloc(0);

function numberedKey(kind: number, number: number, key: Buffer): Buffer {
  const target = Buffer.allocUnsafe(NUMBERED_PREFIX_BYTES + key.length);
  target.set(key, writePrefix(target, 0, kind, number));
  return target;
}

function writePrefix(target: Buffer, at: number, kind: number, number: number): number {
  target[at] = kind;
  writeHalf(target, at + 1, number < TWO_POW_32 ? 0 : Math.floor(number / TWO_POW_32));
  writeHalf(target, at + 5, number);
  return at + NUMBERED_PREFIX_BYTES;
}

/** Writes the low 32 bits, big-endian. This is a hot path, and `writeUInt32BE` is several times slower. */
function writeHalf(target: Buffer, at: number, half: number): void {
  target[at] = half >>> 24;
  target[at + 1] = half >>> 16;
  target[at + 2] = half >>> 8;
  target[at + 3] = half;
}
