import { randomBytes } from "node:crypto";
import { crc32 } from "node:zlib";
import { WalCorruptError, WalFormatError } from "./errors.js";
import { writeAll } from "./file-system.js";
import type { FileSystem, LogFile } from "./file-system.js";
import { hex, readInteger, writeInteger } from "./integers.js";
import { BATCH_HEADER_BYTES } from "./record.js";
import { setTimeout } from "../timers.js";

/**
 * A segment is one file of the log: a header of one disk sector, then batches, then zeros up to its size. A recycled one has
 * an end mark of zeros behind its batches, and then what the file held before. The header (all numbers little-endian):
 *
 *     offset  size  field
 *          0     8  "RAFTWAL" and a zero
 *          8     4  CRC-32 of everything behind this field, up to the end of the header
 *         12     4  format: 1, or 2 for a recycled segment
 *         16     8  segment number, as in the file's name
 *         24     8  epoch of the writer that made it (W6)
 *         32    16  identity: random, so that no two segments are ever taken for each other (W2)
 *         48   464  zero
 */
export const SEGMENT_HEADER_BYTES = 512;
const ZEROED_FORMAT = 1;
const RECYCLED_FORMAT = 2;
/** An end mark reaches to the end of a page. Linux would read the rest of that page from the disk otherwise, while a batch waits. */
const PAGE_BYTES = 4096;

const MAGIC = Buffer.from("RAFTWAL\0", "latin1");
const IDENTITY_BYTES = 16;
const SUFFIX = ".wal";
const TEMPORARY_SUFFIX = ".wal.tmp";
const NAME_DIGITS = 16;
const OPEN_TRIES_MAX = 100;
const OPEN_AGAIN_MS = 100;
const ZEROS = Buffer.alloc(1024 * 1024);

export interface SegmentHeader {
  readonly number: number;
  readonly epoch: number;
  /** Where the checksum of every batch in this segment starts from: the segment's identity is in it (W2). */
  readonly seed: number;
  /** Its file was an older segment, whose bytes stand behind the end mark and mean nothing (W13). */
  readonly isRecycled: boolean;
}

/** A segment that can be written. `bytes` is its size. */
export interface OpenSegment extends SegmentHeader {
  readonly path: string;
  readonly file: LogFile;
  readonly bytes: number;
}

export function segmentName(number: number): string {
  return `${String(number).padStart(NAME_DIGITS, "0")}${SUFFIX}`;
}

/** The number in a segment's name; null for a name that is none. */
export function segmentNumber(name: string): number | null {
  const digits = name.slice(0, -SUFFIX.length);
  const number = Number(digits);
  return Number.isSafeInteger(number) && number > 0 && name === segmentName(number) ? number : null;
}

/** Left behind by a crash: a segment that was being prepared (W4), or a spare (W13). The log needs nothing in it. */
export function isTemporaryName(name: string): boolean {
  return name.endsWith(TEMPORARY_SUFFIX);
}

/** The name of a segment's file while it is not part of the log. */
export function temporaryPath(path: string): string {
  return `${path}.tmp`;
}

/** The zeros that follow a batch which ends at `offset` of a recycled segment, in the same write (W13). */
export function endMark(offset: number, segmentBytes: number): Buffer {
  const end = Math.ceil((offset + BATCH_HEADER_BYTES) / PAGE_BYTES) * PAGE_BYTES;
  return ZEROS.subarray(0, Math.min(end, segmentBytes) - offset);
}

function encodeSegmentHeader(number: number, epoch: number, format: number): Buffer {
  const header = Buffer.alloc(SEGMENT_HEADER_BYTES);
  MAGIC.copy(header, 0);
  header.writeUInt32LE(format, 12);
  writeInteger(header, number, 16);
  writeInteger(header, epoch, 24);
  randomBytes(IDENTITY_BYTES).copy(header, 32);
  header.writeUInt32LE(crc32(header.subarray(12)), 8);
  return header;
}

/**
 * Reads the header of the segment at `path`, whose name says `number`.
 * A segment gets its name only when its header is durable, so a bad one is never a torn creation (W4).
 * @throws {WalCorruptError} it is not what was written there, or stands under another segment's name.
 * @throws {WalFormatError} a newer version wrote it.
 */
export function readSegmentHeader(header: Buffer, path: string, number: number): SegmentHeader {
  const damaged = (offset: number, expected: string, found: string): WalCorruptError =>
    new WalCorruptError({ file: path, offset, expected, found });
  if (header.length < SEGMENT_HEADER_BYTES) {
    throw damaged(header.length, `a segment header of ${SEGMENT_HEADER_BYTES} bytes`, "the end of the file");
  }
  if (!header.subarray(0, MAGIC.length).equals(MAGIC)) {
    throw damaged(0, `the magic ${MAGIC.toString("hex")}`, header.subarray(0, MAGIC.length).toString("hex"));
  }
  const seed = header.readUInt32LE(8);
  const computed = crc32(header.subarray(12, SEGMENT_HEADER_BYTES));
  if (seed !== computed) throw damaged(8, `the header checksum ${hex(computed)}`, hex(seed));
  const format = header.readUInt32LE(12);
  const isRecycled = format === RECYCLED_FORMAT;
  if (format !== ZEROED_FORMAT && !isRecycled) throw new WalFormatError(path, format, RECYCLED_FORMAT);
  const stored = readInteger(header, 16);
  if (stored !== number) throw damaged(16, `segment ${number}, as its name says`, `segment ${stored}`);
  return { number, epoch: readInteger(header, 24), seed, isRecycled };
}

/** What the next segment is to be. */
export interface SegmentPlan {
  readonly number: number;
  readonly epoch: number;
  readonly bytes: number;
}

/**
 * Makes a segment of `bytes` bytes: written in full under a temporary name and synced, then named where none is, and
 * the name synced (W4). When the promise resolves a record in it may be acknowledged as soon as it is synced itself.
 */
export async function createSegment(
  fileSystem: FileSystem,
  dir: string,
  segment: SegmentPlan,
): Promise<OpenSegment> {
  const temporary = temporaryPath(`${dir}/${segmentName(segment.number)}`);
  const header = encodeSegmentHeader(segment.number, segment.epoch, ZEROED_FORMAT);
  const prepared = await patiently(() => fileSystem.open(temporary, "create"));
  try {
    await writeAll(prepared, [header], 0);
    await writeZeros(prepared, SEGMENT_HEADER_BYTES, segment.bytes);
  } catch (error) {
    // What little room was left is the store's (W12).
    if (isOutOfSpace(error)) await fileSystem.unlink(temporary);
    throw error;
  } finally {
    await prepared.close();
  }
  return nameSegment(fileSystem, dir, temporary, header, segment);
}

/**
 * Makes a segment of the file `spare`, which has its size and is not part of the log any more. It gets a new header and an end
 * mark, and is named as a new one is (W4, W13). Null: an inspection still reads the file, so it was removed instead.
 */
export async function recycleSegment(
  fileSystem: FileSystem,
  dir: string,
  spare: string,
  segment: SegmentPlan,
): Promise<OpenSegment | null> {
  const header = encodeSegmentHeader(segment.number, segment.epoch, RECYCLED_FORMAT);
  const prepared = await patiently(() => fileSystem.open(spare, "write"));
  try {
    if (prepared.isHeld?.() === true) {
      await fileSystem.unlink(spare);
      return null;
    }
    await writeAll(prepared, [header, endMark(SEGMENT_HEADER_BYTES, segment.bytes)], 0);
    // Should a crash tear the end mark off a batch that ends in the last bytes, old bytes there would look like a file that was cut.
    await writeAll(prepared, [ZEROS.subarray(0, BATCH_HEADER_BYTES)], segment.bytes - BATCH_HEADER_BYTES);
    await prepared.sync();
  } finally {
    await prepared.close();
  }
  return nameSegment(fileSystem, dir, spare, header, segment);
}

/** Gives the synced file `temporary` its name in the log, durably, and opens it for batches. */
async function nameSegment(
  fileSystem: FileSystem,
  dir: string,
  temporary: string,
  header: Buffer,
  { bytes, number }: SegmentPlan,
): Promise<OpenSegment> {
  const path = `${dir}/${segmentName(number)}`;
  await fileSystem.link(temporary, path);
  await fileSystem.unlink(temporary);
  await patiently(() => fileSystem.syncDirectory(dir));
  // Opened again under its name: whoever looks at the process from outside sees the segment, not a deleted file.
  const file = await patiently(() => fileSystem.open(path, "synced"));
  return { ...readSegmentHeader(header, path, number), path, file, bytes };
}

/** Too many files are open at the moment. */
export function isOutOfFiles(error: unknown): boolean {
  const { code } = error as NodeJS.ErrnoException;
  return code === "EMFILE" || code === "ENFILE";
}

export function isOutOfSpace(error: unknown): boolean {
  return (error as NodeJS.ErrnoException).code === "ENOSPC";
}

/**
 * Descriptors that others hold come free again, and until a file is open nothing was done that could have failed (W1): a log that is full in an hour
 * must not end for it.
 */
export async function patiently<Result>(open: () => Promise<Result>): Promise<Result> {
  for (let tries = 1; ; tries += 1) {
    try {
      return await open();
    } catch (error) {
      if (tries === OPEN_TRIES_MAX || !isOutOfFiles(error)) throw error;
      await new Promise<void>((resolve) => setTimeout(resolve, OPEN_AGAIN_MS));
    }
  }
}

/** Makes a segment that holds nothing yet larger, for a batch that fits into none of the usual size. */
export async function growSegment(segment: OpenSegment, bytes: number): Promise<OpenSegment> {
  await writeZeros(segment.file, segment.bytes, bytes);
  return { ...segment, bytes };
}

/**
 * Reserves room by writing: node has no fallocate, and a truncate reserves nothing. Each piece is synced before the next: batches of the log, which is written
 * meanwhile, would wait at the disk behind a whole segment otherwise.
 */
async function writeZeros(file: LogFile, from: number, to: number): Promise<void> {
  for (let at = from; at < to; at += ZEROS.length) {
    await writeAll(file, [ZEROS.subarray(0, Math.min(ZEROS.length, to - at))], at);
    await file.sync();
  }
}
