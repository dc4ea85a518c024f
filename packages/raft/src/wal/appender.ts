import { queueMicrotask } from "@raftkv/base/timers";
import type { GroupId, HardState, LogBase, LogIndex } from "../core/types.js";
import { BatchEncoder, batchBytes, recordBytes } from "./batch-encoder.js";
import type { BatchPart } from "./batch-encoder.js";
import type { LogClock } from "./clock.js";
import type { WalEventHandler } from "./events.js";
import { writeFully } from "./file-system.js";
import type { Completion, FileSystem, LogFile } from "./file-system.js";
import { SEGMENT_HEADER_BYTES, endMark } from "./segment.js";
import type { OpenSegment } from "./segment.js";
import { SegmentPreparer } from "./segment-preparer.js";
import { CONTROL_RECORDS, WrittenGroup } from "./written-group.js";

/** One append: its encoded entries, hard state and base, and their effect on the group's state. */
export interface Append extends BatchPart {
  readonly seq: number;
  readonly group: GroupId;
  readonly hardState: HardState | null;
  readonly base: LogBase | null;
  /** The log's last index once `base` is set. Ignored if `base` is null. */
  readonly baseLastIndex: LogIndex;
}

/** A segment file that is part of the log, and how much of it is used. */
export interface SegmentUse {
  readonly number: number;
  readonly path: string;
  readonly epoch: number;
  readonly seed: number;
  /** The number of bytes in use, including the header. */
  bytes: number;
  /** Whether another batch follows this segment's first batch. If so, the first batch cannot be torn (W3). */
  isFollowed: boolean;
  /** Whether the file has the standard size (W13). Recovered files do not, because opening truncates them. */
  readonly isRecyclable: boolean;
}

export interface AppenderOptions {
  readonly fileSystem: FileSystem;
  readonly dir: string;
  readonly segmentBytes: number;
  readonly epoch: number;
  readonly nextNumber: number;
  readonly nextBatch: number;
  readonly lastSeq: number;
  readonly groups: Map<GroupId, WrittenGroup>;
  readonly clock: LogClock;
  readonly onEvent: WalEventHandler;
  readonly onSynced: (tookMs: number) => void;
}

/**
 * Writes batches at the tail of the log, atomically and in order. A batch is written only after the previous batch is
 * synced, so a crash can tear only the last batch (W3). The appends in a batch share one write and one sync. After a
 * failure, all further batches are rejected (W1).
 */
export class WalAppender {
  readonly epoch: number;
  readonly segments: SegmentUse[] = [];
  readonly groups: Map<GroupId, WrittenGroup>;
  readonly #options: AppenderOptions;
  readonly #preparer: SegmentPreparer;
  readonly #encoder = new BatchEncoder();
  /** The segment being written, and its entry in `segments`. Both are null until the first batch. */
  #segment: OpenSegment | null = null;
  #use: SegmentUse | null = null;
  #nextBatch: number;
  #lastSeq: number;
  /** The callback of the batch in progress, or null if there is none. */
  #onBatchDone: Completion | null = null;
  /** The error with which all further batches are rejected, after a failure or `close`. */
  #failure: Error | null = null;
  #batches = 0;
  #syncs = 0;

  constructor(options: AppenderOptions) {
    this.#options = options;
    this.epoch = options.epoch;
    this.groups = options.groups;
    this.#nextBatch = options.nextBatch;
    this.#lastSeq = options.lastSeq;
    this.#preparer = new SegmentPreparer(options);
  }

  /** @internal */
  get hasNextSegment(): boolean {
    return this.#preparer.isReady;
  }

  /** The file that is being written, unless the log is closed. */
  get file(): LogFile | undefined {
    return this.#segment?.file;
  }

  /** The paths of compacted segments' files that are kept for recycling (W13). */
  get spares(): string[] {
    return this.#preparer.spares;
  }

  /** The number of batches written since opening, including empty ones. */
  get batches(): number {
    return this.#batches;
  }

  get syncs(): number {
    return this.#syncs;
  }

  /**
   * Writes and syncs `appends` as one batch. An empty list writes a seal: an empty batch that proves to recovery that
   * the previous batch was complete (W3). `done` is called when the batch is durable or has failed. After a failure the
   * batch may or may not be on disk. Calls must not overlap.
   */
  append(appends: readonly Append[], done: Completion): void {
    if (this.#failure !== null || this.#onBatchDone !== null) {
      const error = this.#failure ?? new Error("a batch was appended while another is in progress");
      queueMicrotask(() => done(error));
      return;
    }
    this.#onBatchDone = done;
    const bytes = batchBytes(appends);
    const segment = this.#segment;
    if (segment !== null && this.#use !== null && this.#use.bytes + bytes <= segment.bytes) {
      this.#write(segment, this.#use, appends, appends);
      return;
    }
    this.#rotate(appends).then(
      ({ segment: nextSegment, use, parts }) => this.#write(nextSegment, use, parts, appends),
      (error: unknown) => this.#finish(error as Error),
    );
  }

  /** Rejects all further batches, because another part of the log has failed (W1). */
  fail(error: Error): void {
    this.#failure ??= error;
  }

  /** Frees the unused preallocated space, unless the log has failed. No batch may be in progress. */
  async close(): Promise<void> {
    const segment = this.#segment;
    const isHealthy = this.#failure === null;
    this.#segment = null;
    this.#failure ??= new Error("the appender is closed");
    await this.#preparer.close({ remove: isHealthy });
    if (segment !== null && isHealthy) {
      await segment.file.truncate(this.#use?.bytes ?? SEGMENT_HEADER_BYTES);
      await segment.file.sync();
    }
    await segment?.file.close();
    if (isHealthy) await this.#options.fileSystem.syncDirectory(this.#options.dir);
  }

  /** Switches to the next segment, whose first batch starts with the state of every group (W10). */
  async #rotate(appends: readonly Append[]): Promise<{
    readonly segment: OpenSegment;
    readonly use: SegmentUse;
    readonly parts: readonly BatchPart[];
  }> {
    const parts: BatchPart[] = [];
    for (const group of this.groups.values()) {
      const control = group.controlRecords();
      parts.push({ control, entries: [], bytes: recordBytes(control, []) });
    }
    parts.push(...appends);
    const segment = await this.#preparer.take(SEGMENT_HEADER_BYTES + batchBytes(parts));
    await this.#segment?.file.close();
    const use: SegmentUse = {
      number: segment.number,
      path: segment.path,
      epoch: segment.epoch,
      seed: segment.seed,
      bytes: SEGMENT_HEADER_BYTES,
      isFollowed: false,
      isRecyclable: segment.bytes === this.#options.segmentBytes,
    };
    this.#segment = segment;
    this.#use = use;
    this.segments.push(use);
    this.#options.onEvent({ kind: "segment-started", file: segment.path, number: segment.number });
    return { segment, use, parts };
  }

  /** Writes `parts`: the `appends`, preceded by the state of every group if this is a segment's first batch. */
  #write(
    segment: OpenSegment,
    use: SegmentUse,
    parts: readonly BatchPart[],
    appends: readonly Append[],
  ): void {
    const offset = use.bytes;
    const lastSeq = appends.at(-1)?.seq ?? this.#lastSeq;
    const buffers = this.#encoder.encode(parts, {
      number: this.#nextBatch,
      epoch: this.epoch,
      offset,
      lastSeq,
      seed: segment.seed,
    });
    const end = offset + batchBytes(parts);
    // A recycled file still has its old contents, so zeros must mark where the batches end (W13).
    if (segment.isRecycled && end < segment.bytes) buffers.push(endMark(end, segment.bytes));
    const { clock, onSynced } = this.#options;
    const startMs = clock.now();
    writeFully(segment.file, buffers, offset, (writeError) => {
      if (writeError !== null) {
        this.#finish(writeError);
        return;
      }
      segment.file.datasync((syncError) => {
        if (syncError === null) {
          onSynced(clock.now() - startMs);
          const controlParts = parts.length - appends.length;
          this.#updateGroups(appends, segment.number, offset, controlParts);
          this.#advanceTail(segment, use, end, lastSeq);
        }
        this.#finish(syncError);
      });
    });
  }

  /** Moves the tail of the log past a synced batch that ends at the offset `end`. */
  #advanceTail(segment: OpenSegment, use: SegmentUse, end: number, lastSeq: number): void {
    const wasFirstInSegment = use.bytes === SEGMENT_HEADER_BYTES;
    this.#nextBatch += 1;
    this.#lastSeq = lastSeq;
    this.#batches += 1;
    this.#syncs += 1;
    use.bytes = end;
    const segmentOfPreviousBatch = this.segments.at(wasFirstInSegment ? -2 : -1);
    if (segmentOfPreviousBatch !== undefined) segmentOfPreviousBatch.isFollowed = true;
    // The next segment is prepared once this one is half full. It is then ready in time, and a small log never needs a
    // second file.
    if (use.bytes * 2 > segment.bytes) void this.#preparer.prepare();
  }

  /**
   * Updates each group's state and entry locations after a batch is written. `controlParts` is the number of groups
   * whose state records precede the appends in the batch. It is 0 except in a segment's first batch.
   */
  #updateGroups(appends: readonly Append[], segment: number, offset: number, controlParts: number): void {
    let record = controlParts * CONTROL_RECORDS;
    for (const append of appends) {
      let group = this.groups.get(append.group);
      if (group === undefined) {
        group = new WrittenGroup(append.group);
        this.groups.set(append.group, group);
      }
      if (append.hardState !== null) group.setHardState(append.hardState);
      if (append.base !== null) group.setBase(append.base, append.baseLastIndex);
      record += append.control.length;
      const first = append.entries[0];
      const last = append.entries.at(-1);
      if (first === undefined || last === undefined) continue;
      group.addEntries(first.index, last.index, { segment, offset, record });
      record += 1;
    }
  }

  #finish(error: Error | null): void {
    const done = this.#onBatchDone;
    this.#onBatchDone = null;
    if (error !== null) this.#failure = error;
    done?.(error);
  }
}
