// A record encodes one version of a key as a header and a value (see docs/internals/storage-format.md). The history
// stores each version as a "change". A key's latest version is also stored as an `L` record, which omits the stamp, and
// a value above `inlineValueBytesMax`. In place of a large value it has that value's length.
//
// A header begins with a byte of flags. Besides etcd's revisions, version and lease, it has these fields:
// - `sub` is the index of the change within its revision, and `previous` is the revision of the key's previous version.
// - `rank` and `roots` let a read skip versions. A key's versions form binary trees (see `Predecessor`). The rank is
//   the height of this version's tree, and the roots are a (rank, revision) pair for each older tree.
// - `bases` are the revisions that the key had at recent checkpoints, which a rollback restores.
// - The optional stamp says when the change was made, and by which user and client.
import { VARINT_BYTES_MAX, VarintReader, writeVarint } from "@raftkv/base";
import { StoreCorruptError, shownKey } from "../bytes/errors.js";
import { STAMPED, STAMP_NUMBERS, markUnstamped } from "./stamp.js";
import { NONE } from "./version.js";
import type { Version } from "./version.js";

export const DELETED = 0x01;
/** This `L` record omits its value, which must be read from the change. */
const VALUE_ELSEWHERE = 0x02;
/** Bits 2 and 3 of the flags hold the number of bases. */
export const BASES_SHIFT = 2;
const BASES_MASK = 3;
const BASES_MAX = 2;
export const LEASED = 0x10;
/** Another change of the same revision follows this one. Only changes in LevelDB have this flag (S13). */
export const FOLLOWED = 0x20;
const KNOWN_FLAGS = DELETED | VALUE_ELSEWHERE | (BASES_MASK << BASES_SHIFT) | LEASED | FOLLOWED | STAMPED;

/** The header bytes that are not varints: the flags, the rank and the root count. */
export const FIXED_BYTES = 3;
/** A header holds at most 255 roots of two numbers each. */
export const ROOT_NUMBERS_MAX = 2 * 255;
/**
 * The length of an omitted value is noted only above this. Releases up to 0.6.0 ignore the bytes after the header of
 * such a record, but may append a smaller value to its record.
 */
const UNNOTED_BYTES_MAX = 1_024;
const READER = new VarintReader();

export function headerBytesMax(rootNumbers: number): number {
  // The six other varints are modRevision, sub, createRevision, version, lease and previous.
  return FIXED_BYTES + (6 + rootNumbers + 2 * BASES_MAX) * VARINT_BYTES_MAX;
}

/** Returns the number of (checkpoint revision, base) pairs in a header with these flags. */
export function basesIn(flags: number): number {
  return (flags >> BASES_SHIFT) & BASES_MASK;
}

/** Writes a version's header at `offset`, and returns the offset after it. */
export function encodeHeader(
  version: Pick<
    Version,
    "modRevision" | "sub" | "createRevision" | "version" | "lease" | "previous" | "rank" | "roots" | "bases"
  >,
  target: Buffer,
  offset: number,
): number {
  const { roots, bases, lease } = version;
  const deleted = version.version === 0 ? DELETED : 0;
  const leased = lease === 0 ? 0 : LEASED;
  target[offset] = deleted | leased | ((bases.length >> 1) << BASES_SHIFT);
  let at = writeVarint(target, offset + 1, version.modRevision);
  at = writeVarint(target, at, version.sub);
  at = writeVarint(target, at, version.createRevision);
  at = writeVarint(target, at, version.version);
  if (leased !== 0) at = writeVarint(target, at, lease);
  at = writeVarint(target, at, version.previous);
  target[at] = version.rank;
  target[at + 1] = roots.length >> 1;
  at += 2;
  for (const number of roots) at = writeVarint(target, at, number);
  for (const number of bases) at = writeVarint(target, at, number);
  return at;
}

export function markValueElsewhere(target: Buffer, offset: number): void {
  target[offset] = (target[offset] ?? 0) | VALUE_ELSEWHERE;
}

/**
 * Adds a change to the batch with the `FOLLOWED` flag set. The flag is set in `record` only temporarily, which is safe
 * because `put` copies the record.
 */
export function putFollowed(
  batch: { put(key: Buffer, value: Buffer): unknown },
  key: Buffer,
  record: Buffer,
): void {
  const flags = record[0] ?? 0;
  record[0] = flags | FOLLOWED;
  batch.put(key, record);
  record[0] = flags;
}

export function markValueInline(target: Buffer, offset: number): void {
  target[offset] = (target[offset] ?? 0) & ~VALUE_ELSEWHERE;
}

/** Writes what stands in place of an omitted value, and returns the offset after it. A quota needs the length (F19). */
export function writeOmitted(target: Buffer, offset: number, valueBytes: number): number {
  return valueBytes > UNNOTED_BYTES_MAX ? writeVarint(target, offset, valueBytes) : offset;
}

/** Encodes an `L` record from a version whose value is in memory. A value above the limit is omitted. */
export function encodeLatest(version: Version, inlineValueBytesMax: number): Buffer {
  const { source, valueStart, valueEnd } = version;
  const isInline = valueEnd - valueStart <= inlineValueBytesMax;
  const valueBytes = isInline ? valueEnd - valueStart : 0;
  const record = Buffer.allocUnsafe(headerBytesMax(version.roots.length) + valueBytes + VARINT_BYTES_MAX);
  const headerEnd = encodeHeader(version, record, 0);
  if (valueBytes > 0) source.copy(record, headerEnd, valueStart, valueEnd);
  if (isInline) return record.subarray(0, headerEnd + valueBytes);
  markValueElsewhere(record, 0);
  return record.subarray(0, writeOmitted(record, headerEnd, valueEnd - valueStart));
}

/** Reads the modify revision from the header at offset `from`, without validating it. */
export function modRevisionOf(bytes: Buffer, from: number): number {
  READER.open(bytes, from + 1);
  return READER.next();
}

export type MutableVersion = { -readonly [Field in keyof Version]: Version[Field] };

/** A decoded record header. Instances are reused to avoid allocations. */
export class RecordHeader {
  modRevision = 0;
  sub = 0;
  createRevision = 0;
  /** 0 for a deletion. */
  version = 0;
  lease = 0;
  previous = 0;
  rank = 0;
  /** The offset of the roots, the number of varints in the roots, and the number of varints in the bases after them. */
  rootsFrom = 0;
  rootNumbers = 0;
  baseNumbers = 0;
  /** The offset of the stamp, or -1 if there is none. */
  stampFrom = 0;
  /** The offset of the value, or -1 if the value is stored only in the change record. */
  valueFrom = 0;
  /** The length of the omitted value, or 0 if the record does not tell it. */
  omittedBytes = 0;

  /** Decodes the record in [from, to). Returns a description of the problem if it is malformed, otherwise null. */
  read(bytes: Buffer, from: number, to: number): string | null {
    const flags = bytes[from];
    const baseCount = basesIn(flags ?? 0);
    if (flags === undefined) return "no bytes";
    if ((flags & ~KNOWN_FLAGS) !== 0 || baseCount > BASES_MAX) return `flags 0x${flags.toString(16)}`;
    READER.open(bytes, from + 1);
    this.modRevision = READER.next();
    this.sub = READER.next();
    this.createRevision = READER.next();
    this.version = READER.next();
    this.lease = (flags & LEASED) === 0 ? 0 : READER.next();
    this.previous = READER.next();
    this.rank = bytes[READER.at] ?? 0;
    this.rootNumbers = 2 * (bytes[READER.at + 1] ?? 0);
    this.baseNumbers = 2 * baseCount;
    READER.at += 2;
    this.rootsFrom = READER.at;
    READER.skip(this.rootNumbers + this.baseNumbers);
    this.stampFrom = (flags & STAMPED) === 0 ? -1 : READER.at;
    if (this.stampFrom >= 0) READER.skip(STAMP_NUMBERS);
    this.valueFrom = (flags & VALUE_ELSEWHERE) === 0 ? READER.at : -1;
    this.omittedBytes = this.valueFrom < 0 && READER.at < to ? READER.next() : 0;
    if (READER.at > to) return `${to - from} bytes, its header needs more`;
    const isDeletion = (flags & DELETED) !== 0;
    if ((this.version === 0) !== isDeletion || (isDeletion && this.lease !== 0))
      return `version ${this.version} with flags 0x${flags.toString(16)}`;
    return null;
  }
}

const HEADER = new RecordHeader();

/** Decodes the record in [from, to) without copying its value. @throws {StoreCorruptError} it is malformed. */
export function decodeRecord(
  key: string,
  bytes: Buffer,
  directory: string,
  from = 0,
  to = bytes.length,
): MutableVersion {
  const fault = HEADER.read(bytes, from, to);
  if (fault !== null) throw damaged(directory, key, fault);
  const { modRevision, sub, createRevision, version, lease, previous, rank } = HEADER;
  const { baseNumbers, rootNumbers, rootsFrom, stampFrom, valueFrom } = HEADER;
  READER.open(bytes, rootsFrom);
  const roots = rootNumbers === 0 ? NONE : readNumbers(rootNumbers);
  const bases = baseNumbers === 0 ? NONE : readNumbers(baseNumbers);
  return {
    key,
    modRevision,
    sub,
    createRevision,
    version,
    lease,
    previous,
    rank,
    roots,
    bases,
    source: bytes,
    stampFrom,
    valueStart: valueFrom,
    valueEnd: to,
    omittedBytes: HEADER.omittedBytes,
  };
}

/** Returns a valid change in the form that it had before there were stamps. */
export function withoutStamp(record: Buffer): Buffer {
  HEADER.read(record, 0, record.length);
  if (HEADER.stampFrom < 0) return record;
  const plain = Buffer.concat([record.subarray(0, HEADER.stampFrom), record.subarray(HEADER.valueFrom)]);
  markUnstamped(plain, 0);
  return plain;
}

/** Returns the error for a malformed record. `key` is latin1-encoded. */
export function damaged(directory: string, key: string, found: string): StoreCorruptError {
  const bytes = Buffer.from(key, "latin1");
  return new StoreCorruptError(directory, `a record of the key ${shownKey(bytes)}`, found, { keys: [bytes] });
}

function readNumbers(count: number): number[] {
  const numbers: number[] = [];
  for (let i = 0; i < count; i++) numbers.push(READER.next());
  return numbers;
}
