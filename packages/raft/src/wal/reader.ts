import { logIndex } from "../core/types.js";
import type { GroupId, LogIndex } from "../core/types.js";
import { FRAME_HEADER_BYTES, FrameError, readFrame } from "../frame.js";
import type { Frame } from "../frame.js";
import type { SegmentUse } from "./appender.js";
import { Damage, readBatchHeader } from "./batch-decoder.js";
import { LogCorruptError } from "./errors.js";
import type { FileSystem } from "./file-system.js";
import type { Mark, Positions } from "./positions.js";
import { readInteger } from "./integers.js";
import { BATCH_HEADER_BYTES, ENTRIES, RECORD_HEADER_BYTES } from "./record.js";
import { FileWindow } from "./segment-cursor.js";
import type { ReadBytes } from "./segment-cursor.js";
import { SEGMENT_HEADER_BYTES, retryOnEmfile } from "./segment.js";

/** The offset of the index in a frame header (see frame.ts). */
const INDEX_OFFSET = 24;

/** Verifying this much takes a few milliseconds (C5), unless the entries are tiny and the range has very many. */
const WINDOW_BYTES_MAX = 4 * 1024 * 1024;

export interface EntryRequest {
  readonly group: GroupId;
  readonly from: LogIndex;
  readonly to: LogIndex;
  readonly bytesMax: number;
}

/**
 * Reads entries from the segment files. A scan starts at the nearest indexed location (a `Mark`) and reads 1 to 4 MiB at
 * a time, so that the event loop is never blocked for long (C5). The requested entries must be durable and not being
 * overwritten.
 *
 * A segment holds batches, a batch holds records of any group, and an entries record holds frames, one for each entry.
 * Overwritten entries stay on disk, and a *boundary* mark points to their replacements. A read is therefore a series of
 * scans. The first starts at the nearest mark, and each later one at the boundary mark at whose index the last stopped.
 */
export class EntryReader {
  readonly #fileSystem: FileSystem;
  /** Ordered by number and shared with the appender. */
  readonly #segments: readonly SegmentUse[];
  /** The last bytes read from disk, cached because successive messages to a lagging follower need the same bytes. */
  #lastRead: { readonly segment: number; readonly read: ReadBytes } | null = null;

  constructor(fileSystem: FileSystem, segments: readonly SegmentUse[]) {
    this.#fileSystem = fileSystem;
    this.#segments = segments;
  }

  /**
   * Returns as many of the entries [from, to) as fit in `bytesMax`, but at least one.
   * @throws {LogCorruptError} if the data on disk is corrupt (W2).
   */
  async read(positions: Positions, request: EntryRequest): Promise<Frame[]> {
    const walk = new EntryWalk(request);
    const marks = positions.covering(request.from, request.to);
    const startMarks = marks.filter((mark, at) => at === 0 || mark.boundary);
    for (let at = 0; at < startMarks.length && !walk.isFull; at += 1) {
      const scanTo = startMarks[at + 1]?.index ?? request.to;
      await this.#scanFrom(walk, startMarks[at] as Mark, scanTo);
    }
    if (walk.frames.length === 0) throw this.#missingEntryError(walk);
    return walk.frames;
  }

  /** Scans forward from the mark `startMark`, across segments, until the walk is full or reaches index `to`. */
  async #scanFrom(walk: EntryWalk, startMark: Mark, to: LogIndex): Promise<void> {
    let { offset, record } = startMark;
    // Iterate over a copy, because compaction may remove segments during the read.
    for (const segment of this.#segments.filter(({ number }) => number >= startMark.segment)) {
      const file = await retryOnEmfile(() => this.#fileSystem.open(segment.path, "read"));
      try {
        const cached = this.#lastRead?.segment === segment.number ? this.#lastRead.read : undefined;
        const window = new FileWindow(file, segment.bytes, true, cached);
        if (walk.bytesLeft > window.windowBytes)
          window.windowBytes = Math.min(walk.bytesLeft, WINDOW_BYTES_MAX);
        while (offset < segment.bytes && !walk.isDone(to)) {
          offset += await walk.scanBatch(window, segment, { offset, record }, to);
          // Only the mark's own batch is entered in the middle.
          record = 0;
        }
        this.#lastRead = { segment: segment.number, read: window.last };
      } finally {
        await file.close();
      }
      if (walk.isDone(to)) return;
      offset = SEGMENT_HEADER_BYTES;
    }
    throw this.#missingEntryError(walk);
  }

  #missingEntryError(walk: EntryWalk): LogCorruptError {
    const last = this.#segments.at(-1);
    return walk.corrupt(last?.path ?? "", last?.bytes ?? 0, `entry ${walk.next}`, "the end of the log");
  }
}

/** The state of one read, across its scans: the entries collected so far and the next index to find. */
class EntryWalk {
  readonly frames: Frame[] = [];
  readonly #request: EntryRequest;
  #nextIndex: number;
  #bytes = 0;
  #isFull = false;

  constructor(request: EntryRequest) {
    this.#request = request;
    this.#nextIndex = request.from;
  }

  get isFull(): boolean {
    return this.#isFull;
  }

  get bytesLeft(): number {
    return this.#request.bytesMax - this.#bytes;
  }

  get next(): LogIndex {
    return logIndex(this.#nextIndex);
  }

  /** Whether the byte limit is reached, or all entries below `to` are collected. */
  isDone(to: LogIndex): boolean {
    return this.#isFull || this.#nextIndex >= to;
  }

  /** Collects the wanted entries from the batch at `offset`, starting at `record`. Returns the batch's length. */
  async scanBatch(
    window: FileWindow,
    segment: SegmentUse,
    { offset, record: firstRecord }: { readonly offset: number; readonly record: number },
    to: LogIndex,
  ): Promise<number> {
    const origin = { seed: segment.seed, epoch: segment.epoch, offset, available: segment.bytes - offset };
    const header = readBatchHeader(await window.read(offset, BATCH_HEADER_BYTES), origin);
    if (header instanceof Damage) {
      throw this.corrupt(segment.path, offset + header.offset, header.expected, header.found);
    }
    const bytes = await window.read(offset, header.length);
    if (bytes.length < header.length) {
      throw this.corrupt(
        segment.path,
        offset,
        `${header.length} bytes`,
        `${bytes.length} to the end of the file`,
      );
    }
    // A record's header has its kind at offset 0, its group at 4, and its body's length at 8 (record.ts).
    let at = BATCH_HEADER_BYTES;
    for (let record = 0; record < header.records && !this.isDone(to); record += 1) {
      const from = at + RECORD_HEADER_BYTES;
      const end = from > bytes.length ? Infinity : from + bytes.readUInt32LE(at + 8);
      if (end > bytes.length)
        throw this.corrupt(segment.path, offset + at, "a record inside its batch", "one that is longer");
      const isCandidate = record >= firstRecord && bytes[at] === ENTRIES;
      if (isCandidate && bytes.readUInt32LE(at + 4) === this.#request.group) {
        this.#scanEntries(bytes.subarray(from, end), segment.path, offset + from, to);
      }
      at = end;
    }
    return header.length;
  }

  /** Collects the wanted frames of a record's `body`, which is at `offset` in `file`. Each starts with its length. */
  #scanEntries(body: Buffer, file: string, offset: number, to: LogIndex): void {
    for (let at = 0; at < body.length && !this.isDone(to);) {
      if (body.length - at < FRAME_HEADER_BYTES)
        throw this.corrupt(file, offset + at, "an entry", `${body.length - at} bytes`);
      const length = body.readUInt32LE(at);
      // Only the entries that are returned are verified, which keeps skipping cheap.
      if (readInteger(body, at + INDEX_OFFSET) === this.#nextIndex) {
        this.#collectEntry(body, at, file, offset);
      } else if (length < FRAME_HEADER_BYTES || length > body.length - at) {
        throw this.corrupt(file, offset + at, "the length of an entry", String(length));
      }
      at += length;
    }
  }

  #collectEntry(body: Buffer, at: number, file: string, offset: number): void {
    let frame: Frame;
    try {
      frame = readFrame(body, at);
    } catch (error) {
      if (!(error instanceof FrameError)) throw error;
      throw this.corrupt(file, offset + at, `entry ${this.#nextIndex} as it was written`, error.message);
    }
    this.#bytes += frame.size;
    if (this.#bytes > this.#request.bytesMax && this.frames.length > 0) {
      this.#isFull = true;
      return;
    }
    this.frames.push(frame);
    this.#nextIndex += 1;
  }

  corrupt(file: string, offset: number, expected: string, found: string): LogCorruptError {
    return new LogCorruptError({ file, offset, expected, found }, this.#request.group, this.next);
  }
}
