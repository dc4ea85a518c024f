import type { KeyRange } from "../bytes/key-range.js";

/**
 * The keys of LevelDB and of the sorted tables. Every user key stands last and raw, behind a prefix of fixed length: so no two keys of one
 * prefix can be confused, none is cut short by another, and the order on disk is the byte order of the user's
 * keys (S7). docs/internals/storage-format.md has the table.
 */
export const ATTACHED = 0x41; // A
const BARRIER = 0x42; // B
export const CHANGE = 0x48; // H
export const LATEST = 0x4c; // L

const TWO_POW_32 = 2 ** 32;
const NUMBERED_PREFIX_BYTES = 9;
/** Before the user key in the key of a change. */
export const CHANGE_PREFIX_BYTES = NUMBERED_PREFIX_BYTES;

/** Before the user key in the key of a latest version. */
export const LATEST_PREFIX_BYTES = 1;

/** Records in a half-open range, as LevelDB's iterators take it. */
export interface RecordRange {
  readonly gte: Buffer;
  readonly lt: Buffer;
}

const MARKED = 0x82;
/**
 * The record where the key says all. It is not empty, though earlier versions wrote it so: classic-level 3.0 never frees what it takes for an empty value, 32 bytes each time.
 */
export const MARK = Buffer.from([MARKED]);

/** Whether the change with this record was removed. No record of a version begins with that byte, see record.ts. */
export function isMark(record: Buffer): boolean {
  return record.length === 0 || record[0] === MARKED;
}

/**
 * This key is written with `sync: true` after a flush of LevelDB, to bring out its errors (S2). It is used
 * only while nothing else writes.
 */
export const BARRIER_KEY = Buffer.from([BARRIER]);

/**
 * This range lies behind every key, so compacting it flushes LevelDB's write buffer and touches no table
 * (S2).
 */
export const EMPTY_RANGE = { start: Buffer.from([0xff, 0x00]), end: Buffer.from([0xff, 0x01]) } as const;

/** Where the keys of the latest versions begin, which come behind all others. */
export const LATEST_BEGIN = Buffer.from([LATEST]);

/** Of a latest version. */
export function isOfLatest(key: Buffer): boolean {
  return key[0] === LATEST;
}

export function isChange(key: Buffer): boolean {
  return key[0] === CHANGE;
}

export const ALL_ATTACHED: RecordRange = { gte: Buffer.from([ATTACHED]), lt: Buffer.from([ATTACHED + 1]) };
export const ALL_LATEST: RecordRange = { gte: Buffer.from([LATEST]), lt: Buffer.from([LATEST + 1]) };
export const ALL_CHANGES: RecordRange = { gte: Buffer.from([CHANGE]), lt: Buffer.from([CHANGE + 1]) };

/** The latest versions of the keys in a range, in byte order. */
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

/** Says that the key is attached to the lease: an index of the latest versions by their lease. */
export function attachedKey(lease: number, key: Buffer): Buffer {
  return numberedKey(ATTACHED, lease, key);
}

/** Every change of a revision in [from, to), oldest first. */
export function changesIn(from: number, to: number): RecordRange {
  return { gte: numberedKey(CHANGE, from, NO_KEY), lt: numberedKey(CHANGE, to, NO_KEY) };
}

/** Every change of a revision above `revision`, oldest first. */
export function changesAfter(revision: number): RecordRange {
  return { gte: numberedKey(CHANGE, revision + 1, NO_KEY), lt: Buffer.from([CHANGE + 1]) };
}

/** What is attached to a lease, in byte order of the keys. */
export function attachedTo(lease: number): RecordRange {
  return { gte: numberedKey(ATTACHED, lease, NO_KEY), lt: numberedKey(ATTACHED, lease + 1, NO_KEY) };
}

/** The user key of a record of the latest version, as a view. */
export function keyOfLatest(record: Buffer): Buffer {
  return record.subarray(LATEST_PREFIX_BYTES);
}

/** The user key of a change record or of one that says what is attached, as a view. */
export function keyBehindNumber(record: Buffer): Buffer {
  return record.subarray(NUMBERED_PREFIX_BYTES);
}

/** The revision of a change, of its record's key, which begins at `at`. */
export function revisionOfChange(record: Buffer, at = 0): number {
  const high = record.readUInt32BE(at + 1);
  const low = record.readUInt32BE(at + 5);
  // Times anything so large, 0 too is a floating-point number to V8, and so is all that is reckoned with it.
  return high === 0 ? low : high * TWO_POW_32 + low;
}

/** Begins the key of a change at `at`; returns where the user key belongs. */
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

/** Big-endian, 4 bytes: of a larger number the lowest. By hand: `Buffer`'s own function takes several times as long, and each put writes two. */
function writeHalf(target: Buffer, at: number, half: number): void {
  target[at] = half >>> 24;
  target[at + 1] = half >>> 16;
  target[at + 2] = half >>> 8;
  target[at + 3] = half;
}
