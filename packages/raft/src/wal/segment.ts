import { randomBytes } from "node:crypto";
import { crc32 } from "node:zlib";
import { simulator } from "@raftkv/base";
import { setTimeout } from "@raftkv/base/timers";
import { WalCorruptError, WalFormatError } from "./errors.js";
import { writeAll } from "./file-system.js";
import type { FileSystem, LogFile } from "./file-system.js";
import { hex, readInteger, writeInteger } from "./integers.js";
import { BATCH_HEADER_BYTES } from "./record.js";

/**
 * A segment is one file of the log: a one-sector header, then batches, then zeros. In a recycled segment, the batches
 * are followed by an end mark of zeros and then by the file's old contents. The header's numbers are little-endian:
 *
 *     offset  size  field
 *          0     8  "RAFTWAL" and a zero
 *          8     4  CRC-32 of the rest of the header
 *         12     4  format: 1, or 2 for a recycled segment
 *         16     8  segment number, as in the file's name
 *         24     8  epoch of the writer that made it (W6)
 *         32    16  identity: random, so that one segment's batches are invalid in another (W2)
 *         48   464  zero
 */
export const SEGMENT_HEADER_BYTES = 512;
const ZEROED_FORMAT = 1;
const RECYCLED_FORMAT = 2;
/**
 * An end mark (the zeros after a batch) is padded to a page boundary. If a write covered only part of a page, Linux
 * would first read the rest of that page from disk.
 */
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
  /** The initial value of every batch checksum in this segment, derived from the segment's identity (W2). */
  readonly seed: number;
  /** Whether the file was reused from an older segment. If so, stale bytes follow the end mark (W13). */
  readonly isRecycled: boolean;
}

/** A segment that is open for writing. `bytes` is the size of its file. */
export interface OpenSegment extends SegmentHeader {
  readonly path: string;
  readonly file: LogFile;
  readonly bytes: number;
}

export function segmentName(number: number): string {
  return `${String(number).padStart(NAME_DIGITS, "0")}${SUFFIX}`;
}

/** Returns the number in a segment's file name, or null if the name is not a segment's. */
export function segmentNumber(name: string): number | null {
  const digits = name.slice(0, -SUFFIX.length);
  const number = Number(digits);
  return Number.isSafeInteger(number) && number > 0 && name === segmentName(number) ? number : null;
}

/** Matches a half-prepared segment (W4) or a file kept for recycling (W13). Both are safe to delete after a crash. */
export function isTemporaryName(name: string): boolean {
  return name.endsWith(TEMPORARY_SUFFIX);
}

/** Returns the path of a segment's file while the file is not part of the log. */
export function temporaryPath(path: string): string {
  return `${path}.tmp`;
}

/** Returns the zeros to write along with a batch that ends at `offset` in a recycled segment (W13). */
export function endMark(offset: number, segmentBytes: number): Buffer {
  const end = Math.ceil((offset + BATCH_HEADER_BYTES) / PAGE_BYTES) * PAGE_BYTES;
  return ZEROS.subarray(0, Math.min(end, segmentBytes) - offset);
}

function encodeSegmentHeader(number: number, epoch: number, format: number): Buffer {
  const header = Buffer.alloc(SEGMENT_HEADER_BYTES);
  MAGIC.copy(header, 0);
  header.writeUInt32LE(format, 12);
  writeInteger(header, 16, number);
  writeInteger(header, 24, epoch);
  randomBytes(IDENTITY_BYTES).copy(header, 32);
  header.writeUInt32LE(crc32(header.subarray(12)), 8);
  return header;
}

/**
 * Parses a segment header. A file gets its final name only after its header is synced, so no crash can tear it (W4).
 * @throws {WalCorruptError} if the header is corrupt or does not match `number`, the number in the file name.
 * @throws {WalFormatError} if a newer version wrote it.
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
  // The header's checksum also serves as the seed, since it covers the random identity.
  const seed = header.readUInt32LE(8);
  const checksum = crc32(header.subarray(12, SEGMENT_HEADER_BYTES));
  if (seed !== checksum) throw damaged(8, `the header checksum ${hex(checksum)}`, hex(seed));
  const format = header.readUInt32LE(12);
  const isRecycled = format === RECYCLED_FORMAT;
  if (format !== ZEROED_FORMAT && !isRecycled) throw new WalFormatError(path, format, RECYCLED_FORMAT);
  const numberInHeader = readInteger(header, 16);
  if (numberInHeader !== number)
    throw damaged(16, `segment ${number}, as its name says`, `segment ${numberInHeader}`);
  return { number, epoch: readInteger(header, 24), seed, isRecycled };
}

export interface SegmentPlan {
  readonly number: number;
  readonly epoch: number;
  readonly bytes: number;
}

/**
 * Creates a segment. The file is filled and synced under a temporary name, and then durably given its real name (W4).
 * Writing a batch later changes no metadata, so syncing the batch's data is enough.
 */
export async function createSegment(
  fileSystem: FileSystem,
  dir: string,
  segment: SegmentPlan,
): Promise<OpenSegment> {
  const temporary = temporaryPath(`${dir}/${segmentName(segment.number)}`);
  const header = encodeSegmentHeader(segment.number, segment.epoch, ZEROED_FORMAT);
  const temporaryFile = await retryOnEmfile(() => fileSystem.open(temporary, "create"));
  try {
    await writeAll(temporaryFile, [header], 0);
    await writeZeros(temporaryFile, SEGMENT_HEADER_BYTES, segment.bytes);
  } catch (error) {
    // Free the partial file, because the store needs the remaining space (W12).
    if (isOutOfSpace(error)) await fileSystem.unlink(temporary);
    throw error;
  } finally {
    await temporaryFile.close();
  }
  return nameSegment(fileSystem, dir, temporary, header, segment);
}

/**
 * Reuses the file `spare` as a new segment by writing a new header and an end mark (W4, W13). The file must have the
 * planned size. If `inspectLog` is still reading the file, the file is deleted instead and the result is null.
 */
export async function recycleSegment(
  fileSystem: FileSystem,
  dir: string,
  spare: string,
  segment: SegmentPlan,
): Promise<OpenSegment | null> {
  const header = encodeSegmentHeader(segment.number, segment.epoch, RECYCLED_FORMAT);
  const temporaryFile = await retryOnEmfile(() => fileSystem.open(spare, "write"));
  try {
    if (temporaryFile.isHeld?.() === true) {
      await fileSystem.unlink(spare);
      return null;
    }
    await writeAll(temporaryFile, [header, endMark(SEGMENT_HEADER_BYTES, segment.bytes)], 0);
    // The file must end with a batch header's worth of zeros. A crash can lose the end mark after a batch, and recovery
    // then reads the old bytes behind that batch. If those bytes are nonzero and too few for a batch header, recovery
    // concludes that the file was truncated and reports corruption.
    await writeAll(
      temporaryFile,
      [ZEROS.subarray(0, BATCH_HEADER_BYTES)],
      segment.bytes - BATCH_HEADER_BYTES,
    );
    await temporaryFile.sync();
  } finally {
    await temporaryFile.close();
  }
  simulator?.mark("a segment is recycled");
  return nameSegment(fileSystem, dir, spare, header, segment);
}

/** Durably gives the synced file `temporary` its real name, and opens it for writing. */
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
  await retryOnEmfile(() => fileSystem.syncDirectory(dir));
  // Reopened under its real name, so that tools such as lsof do not show a deleted file.
  const file = await retryOnEmfile(() => fileSystem.open(path, "synced"));
  return { ...readSegmentHeader(header, path, number), path, file, bytes };
}

export function isOutOfFiles(error: unknown): boolean {
  const { code } = error as NodeJS.ErrnoException;
  return code === "EMFILE" || code === "ENFILE";
}

export function isOutOfSpace(error: unknown): boolean {
  return (error as NodeJS.ErrnoException).code === "ENOSPC";
}

/**
 * Retries `open` while the process is out of file descriptors. The shortage is usually brief and should not fail the
 * log. Retrying is safe, because nothing has been written yet (W1).
 */
export async function retryOnEmfile<Result>(open: () => Promise<Result>): Promise<Result> {
  for (let tries = 1; ; tries += 1) {
    try {
      return await open();
    } catch (error) {
      if (tries === OPEN_TRIES_MAX || !isOutOfFiles(error)) throw error;
      await new Promise<void>((resolve) => setTimeout(resolve, OPEN_AGAIN_MS));
    }
  }
}

/** Grows an empty segment for a batch that exceeds the standard size. */
export async function growSegment(segment: OpenSegment, bytes: number): Promise<OpenSegment> {
  await writeZeros(segment.file, segment.bytes, bytes);
  return { ...segment, bytes };
}

/**
 * Preallocates by writing zeros, because Node.js has no fallocate and `truncate` only makes a sparse file. Each MiB is
 * synced separately, so that a log write never has to wait while a whole segment is flushed.
 */
async function writeZeros(file: LogFile, from: number, to: number): Promise<void> {
  for (let at = from; at < to; at += ZEROS.length) {
    await writeAll(file, [ZEROS.subarray(0, Math.min(ZEROS.length, to - at))], at);
    await file.sync();
  }
}
