import { StoreCorruptError, shownKey } from "../bytes/errors.js";
import { VARINT_BYTES_MAX, VarintReader, writeVarint } from "../bytes/varint.js";
import { NONE } from "./version.js";
import type { Version } from "./version.js";

/**
 * The bytes of a version, the same in the record of the latest version (L) and in the change record (H); only a
 * value above `inlineValueBytesMax` is left out of L. docs/internals/storage-format.md shows them byte by byte.
 */
export const DELETED = 0x01;
const VALUE_ELSEWHERE = 0x02;
export const BASES_SHIFT = 2;
const BASES_MASK = 3;
const BASES_MAX = 2;
export const LEASED = 0x10;
/** Another change of the same revision follows this one. Only changes in LevelDB have this flag (S13). */
export const FOLLOWED = 0x20;
const KNOWN_FLAGS = DELETED | VALUE_ELSEWHERE | (BASES_MASK << BASES_SHIFT) | LEASED | FOLLOWED;

/** Bytes of a header that are no numbers of varying length. */
export const FIXED_BYTES = 3;
/** Numbers of roots that a header can hold. */
export const ROOT_NUMBERS_MAX = 2 * 255;
const READER = new VarintReader();

/** The most bytes that the part before the value can take. */
export function headerBytesMax(rootNumbers: number): number {
  return FIXED_BYTES + (6 + rootNumbers + 2 * BASES_MAX) * VARINT_BYTES_MAX;
}

/** Of a header's first byte: how many pairs of checkpoint and base it ends with. */
export function basesIn(flags: number): number {
  return (flags >> BASES_SHIFT) & BASES_MASK;
}

/** Writes everything before the value at `offset`; returns the offset behind it. */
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

/** Says of a header that its value does not stand behind it. */
export function markValueElsewhere(target: Buffer, offset: number): void {
  target[offset] = (target[offset] ?? 0) | VALUE_ELSEWHERE;
}

/** Puts a change with the flag `FOLLOWED`. The batch copies it, and `record` is left as it was. */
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

/** Says of a header that its value stands behind it. */
export function markValueInline(target: Buffer, offset: number): void {
  target[offset] = (target[offset] ?? 0) & ~VALUE_ELSEWHERE;
}

/** The record of the latest version (L). The version has its value in memory; a larger one than that is left out. */
export function encodeLatest(version: Version, inlineValueBytesMax: number): Buffer {
  const { source, valueStart, valueEnd } = version;
  const isInline = valueEnd - valueStart <= inlineValueBytesMax;
  const valueBytes = isInline ? valueEnd - valueStart : 0;
  const record = Buffer.allocUnsafe(headerBytesMax(version.roots.length) + valueBytes);
  const headerEnd = encodeHeader(version, record, 0);
  if (valueBytes > 0) source.copy(record, headerEnd, valueStart, valueEnd);
  if (!isInline) markValueElsewhere(record, 0);
  return record.subarray(0, headerEnd + valueBytes);
}

/** Of a header that was encoded here. */
export function modRevisionOf(bytes: Buffer, from: number): number {
  READER.open(bytes, from + 1);
  return READER.next();
}

/** A version that nobody else has seen yet. */
export type OwnVersion = { -readonly [Field in keyof Version]: Version[Field] };

/** What a record says before its value, and where that begins. One object is filled again and again. */
export class RecordHeader {
  modRevision = 0;
  sub = 0;
  createRevision = 0;
  /** 0 for a deletion. */
  version = 0;
  lease = 0;
  previous = 0;
  rank = 0;
  /** Where the numbers of roots and bases begin, and how many there are of each. */
  rootsFrom = 0;
  rootNumbers = 0;
  baseNumbers = 0;
  /** -1: the value stands in the change alone. */
  valueFrom = 0;

  /** Reads the record in [from, to). Returns what is wrong with it, or null. */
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
    this.valueFrom = (flags & VALUE_ELSEWHERE) === 0 ? READER.at : -1;
    if (READER.at > to) return `${to - from} bytes, its header needs more`;
    const isDeletion = (flags & DELETED) !== 0;
    if ((this.version === 0) !== isDeletion || (isDeletion && this.lease !== 0))
      return `version ${this.version} with flags 0x${flags.toString(16)}`;
    return null;
  }
}

const HEADER = new RecordHeader();

/**
 * Reads the record in [from, to); the value stays a range of `bytes`.
 * @throws {StoreCorruptError} the bytes are no record of this format; names the LevelDB directory.
 */
export function decodeRecord(
  key: string,
  bytes: Buffer,
  directory: string,
  from = 0,
  to = bytes.length,
): OwnVersion {
  const fault = HEADER.read(bytes, from, to);
  if (fault !== null) throw damaged(directory, key, fault);
  const { modRevision, sub, createRevision, version, lease, previous, rank } = HEADER;
  const { baseNumbers, rootNumbers, rootsFrom, valueFrom } = HEADER;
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
    valueStart: valueFrom,
    valueEnd: to,
  };
}

/** `key` is latin1. */
export function damaged(directory: string, key: string, found: string): StoreCorruptError {
  const bytes = Buffer.from(key, "latin1");
  return new StoreCorruptError(directory, `a record of the key ${shownKey(bytes)}`, found, { keys: [bytes] });
}

function readNumbers(count: number): number[] {
  const numbers: number[] = [];
  for (let i = 0; i < count; i++) numbers.push(READER.next());
  return numbers;
}
