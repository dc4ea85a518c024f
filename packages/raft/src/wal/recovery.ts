// Rebuilds the log's state from its segment files. A segment holds numbered batches, and a batch holds the records of
// any group: hard states, bases and entries (record.ts). A batch is written only after the previous one is synced, so a
// crash can tear only the last batch.
import { simulator } from "@raftkv/base";
import type { GroupId } from "../core/types.js";
import { WalCorruptError, WalEpochError } from "./errors.js";
import type { FileSystem, LogFile } from "./file-system.js";
import type { RecordLocation } from "./positions.js";
import type { LogRecord } from "./record.js";
import { FileWindow, SegmentCursor } from "./segment-cursor.js";
import type { CursorStep } from "./segment-cursor.js";
import {
  isTemporaryName,
  readSegmentHeader,
  SEGMENT_HEADER_BYTES,
  segmentName,
  segmentNumber,
} from "./segment.js";
import type { SegmentHeader } from "./segment.js";
import { ShapeBuilder } from "./shapes.js";
import { WrittenGroup } from "./written-group.js";

export interface FoundSegment extends SegmentHeader {
  readonly path: string;
  readonly fileBytes: number;
  /** The offset just after the last valid batch. */
  readonly end: number;
}

/** A batch that was torn by a crash. Nothing in it was acknowledged (W3). */
export interface TornTail {
  readonly segment: FoundSegment;
  readonly expected: string;
  readonly found: string;
}

/** The location of the last valid batch, which may exist only in the page cache (W11). */
export interface LastBatch {
  readonly path: string;
  readonly offset: number;
  readonly length: number;
}

export interface Recovery {
  readonly segments: readonly FoundSegment[];
  /** The paths of half-prepared segments and of files kept for recycling. */
  readonly temporaries: readonly string[];
  readonly groups: ReadonlyMap<GroupId, RecoveredLog>;
  readonly lastBatch: LastBatch | null;
  readonly torn: TornTail | null;
  /** 0 if the log has no batch. */
  readonly lastBatchNumber: number;
  readonly lastSeq: number;
  readonly newestEpoch: number;
}

/** One group's log, rebuilt by replaying its records into both fields. */
export interface RecoveredLog {
  /** The hard state, base and entry locations. Its methods return false for a record that does not fit the log. */
  readonly written: WrittenGroup;
  /** The entries' terms, sizes and configurations, for the Raft core. */
  readonly shapes: ShapeBuilder;
}

/**
 * Reads and verifies the whole log without changing it.
 * @throws {WalCorruptError} if synced data is corrupt (W3).
 * @throws {WalEpochError} if a segment has an older epoch than its predecessor (W6).
 * @throws {WalFormatError} if a newer version wrote the log.
 */
export async function recover(
  fileSystem: FileSystem,
  dir: string,
  onProgress: (segments: number, segmentsTotal: number) => void,
): Promise<Recovery> {
  const run = new RecoveryRun(dir);
  const names = await fileSystem.list(dir);
  const numbers = names.map(segmentNumber).filter((number) => number !== null);
  numbers.sort((left, right) => left - right);
  for (const [at, number] of numbers.entries()) {
    const path = `${dir}/${segmentName(number)}`;
    const file = await fileSystem.open(path, "read");
    try {
      await run.readSegment(file, path, number, await file.size());
    } finally {
      await file.close();
    }
    onProgress(at + 1, numbers.length);
  }
  return run.finish(names.filter(isTemporaryName).map((name) => `${dir}/${name}`));
}

/** The point at which a segment's valid batches are followed by garbage. */
interface TrailingGarbage {
  readonly segment: FoundSegment;
  readonly step: Exclude<CursorStep, { kind: "batch" }>;
}

export interface ReadBatch extends Omit<Extract<CursorStep, { kind: "batch" }>, "kind"> {
  readonly path: string;
}

/**
 * Reads the segments in order, and distinguishes a torn tail from corruption.
 *
 * Bytes after a segment's last valid batch are *garbage*. Garbage counts as a torn tail only if a crash during the last
 * write explains it. A valid batch after it, garbage in a second segment or a truncated file rules that out.
 */
export class RecoveryRun {
  readonly #segments: FoundSegment[] = [];
  readonly #groups = new Map<GroupId, RecoveredLog>();
  /** The segments with garbage after their last valid batch. More than one means corruption. */
  readonly #garbage: TrailingGarbage[] = [];
  #lastBatch: LastBatch | null = null;
  #lastBatchNumber = 0;
  #lastSeq = 0;
  #newestEpoch = 0;
  readonly #dir: string;
  /**
   * Called for each valid batch. The callback may keep the bytes, so the read buffer is reused only if this is null.
   */
  readonly #onBatch: ((batch: ReadBatch) => void | Promise<void>) | null;

  constructor(dir: string, onBatch: ((batch: ReadBatch) => void | Promise<void>) | null = null) {
    this.#dir = dir;
    this.#onBatch = onBatch;
  }

  /** Reads the first `fileBytes` bytes of a segment. */
  async readSegment(file: LogFile, path: string, number: number, fileBytes: number): Promise<void> {
    const window = new FileWindow(file, fileBytes, this.#onBatch !== null);
    const header = readSegmentHeader(await window.read(0, SEGMENT_HEADER_BYTES), path, number);
    if (header.epoch < this.#newestEpoch) throw new WalEpochError(path, header.epoch, this.#newestEpoch);
    this.#newestEpoch = header.epoch;
    const cursor = new SegmentCursor(window, header);
    let step = await cursor.next();
    for (; step.kind === "batch"; step = await cursor.next()) {
      this.#addBatch(step, path, number);
      if (this.#onBatch !== null) await this.#onBatch({ ...step, path });
    }
    // The valid batches end at `step`, either at zeros or the file's end ("end") or at invalid bytes ("damage").
    if (step.kind === "damage" && step.damage.isWhole)
      throw this.#corruptionAt(path, step, "its checksums match, so a later version wrote it");
    // The survey scans the rest of the file. It finds whether anything was `written` there, and any valid batch.
    const survey = await cursor.survey(step.offset);
    simulator?.mark("a start finds a damaged batch before a whole one", survey.batchAt !== null);
    if (survey.batchAt !== null)
      throw this.#corruptionAt(path, step, `a whole batch follows at byte ${survey.batchAt}`);
    if (step.kind === "damage" && step.damage.isCutShort)
      throw this.#corruptionAt(path, step, "the file was truncated, which a crash cannot cause");
    const segment: FoundSegment = { ...header, path, fileBytes, end: step.offset };
    simulator?.mark("a start reads a recycled segment", header.isRecycled);
    this.#segments.push(segment);
    if (survey.written) this.#garbage.push({ segment, step });
  }

  #addBatch(step: Extract<CursorStep, { kind: "batch" }>, path: string, segment: number): void {
    const { offset, header, records } = step;
    const torn = this.#garbage[0];
    if (torn !== undefined) {
      // This valid batch comes after garbage. The garbage cannot be a torn write, because recovery removes a torn tail
      // before any new batch is written (W3). It must be corruption.
      throw this.#corruptionAt(torn.segment.path, torn.step, `batch ${header.number} follows in ${path}`);
    }
    const expected = this.#lastBatchNumber + 1;
    // The first batch may have any positive number, because compaction deletes the oldest segments.
    if (this.#lastBatch === null ? header.number < 1 : header.number !== expected) {
      throw corrupt(path, offset, `batch ${expected}`, `batch ${header.number}`);
    }
    if (header.lastSeq < this.#lastSeq) {
      throw corrupt(path, offset, `a position of at least ${this.#lastSeq}`, String(header.lastSeq));
    }
    for (const [at, record] of records.entries())
      this.#addRecord(record, path, { segment, offset, record: at });
    this.#lastBatch = { path, offset, length: header.length };
    this.#lastBatchNumber = header.number;
    this.#lastSeq = header.lastSeq;
  }

  #addRecord(record: LogRecord, path: string, location: RecordLocation): void {
    const { offset } = location;
    const log = this.#logOf(record.group);
    switch (record.kind) {
      case "hardState":
        log.written.setHardState(record.hardState);
        break;
      case "base":
        if (!log.written.setBase(record.base, record.lastIndex)) {
          throw corrupt(
            path,
            offset,
            `entries up to ${record.lastIndex}`,
            `entries up to ${log.written.lastIndex}`,
          );
        }
        log.shapes.setBase(record.base, record.lastIndex);
        break;
      case "entries": {
        const first = record.frames[0];
        const last = record.frames.at(-1);
        if (first === undefined || last === undefined) break;
        if (!log.written.addEntries(first.index, last.index, location)) {
          throw corrupt(
            path,
            offset,
            `entry ${log.written.lastIndex + 1} of group ${record.group}`,
            `entry ${first.index}`,
          );
        }
        log.shapes.add(record.frames);
        break;
      }
    }
  }

  #logOf(group: GroupId): RecoveredLog {
    let log = this.#groups.get(group);
    if (log === undefined) {
      log = { written: new WrittenGroup(group), shapes: new ShapeBuilder() };
      this.#groups.set(group, log);
    }
    return log;
  }

  finish(temporaries: readonly string[]): Recovery {
    const [torn, second] = this.#garbage;
    // Only one batch is written at a time, so a crash cannot tear two.
    if (torn !== undefined && second !== undefined) {
      throw this.#corruptionAt(torn.segment.path, torn.step, `${second.segment.path} is torn as well`);
    }
    for (const { written } of this.#groups.values()) {
      const lacksEntriesAfterBase = written.firstIndex > written.base.index + 1;
      if (lacksEntriesAfterBase) {
        const first = this.#segments[0]?.path ?? this.#dir;
        throw corrupt(
          first,
          SEGMENT_HEADER_BYTES,
          `entries of group ${written.group} from ${written.base.index + 1} on`,
          `entries from ${written.firstIndex} on: an older segment is missing`,
        );
      }
    }
    return {
      segments: this.#segments,
      temporaries,
      groups: this.#groups,
      lastBatch: this.#lastBatch,
      torn: torn === undefined ? null : { segment: torn.segment, ...describe(torn.step) },
      lastBatchNumber: this.#lastBatchNumber,
      lastSeq: this.#lastSeq,
      newestEpoch: this.#newestEpoch,
    };
  }

  /** Returns the error for the garbage at `step`. `evidence` says why it cannot be a torn tail. */
  #corruptionAt(path: string, step: TrailingGarbage["step"], evidence: string): WalCorruptError {
    const { expected, found } = describe(step);
    return corrupt(path, step.offset, expected, `${found}, and ${evidence}`);
  }
}

function describe(step: TrailingGarbage["step"]): { readonly expected: string; readonly found: string } {
  if (step.kind === "end") return { expected: "zeros to the end of the file", found: "other bytes" };
  const { offset, expected, found } = step.damage;
  return { expected, found: `${found} at byte ${step.offset + offset}` };
}

function corrupt(file: string, offset: number, expected: string, found: string): WalCorruptError {
  return new WalCorruptError({ file, offset, expected, found });
}
