import { clearTimeout, queueMicrotask, setTimeout, type Timer } from "@raftkv/base/timers";
import { invariant } from "../core/invariant.js";
import { logIndex } from "../core/types.js";
import type { GroupId, IndexRange, LogBase, LogIndex } from "../core/types.js";
import type { Frame } from "../frame.js";
import type { WalAppender } from "./appender.js";
import { CommitQueue } from "./commit-queue.js";
import { Compaction } from "./compaction.js";
import type { DeletedSegments } from "./compaction.js";
import { DurabilityNotifier } from "./durability-notifier.js";
import {
  LogCompactedError,
  LogRangeError,
  MemtableDisabledError,
  WalClosedError,
  WalPoisonedError,
} from "./errors.js";
import type { WalEventHandler } from "./events.js";
import type { DirectoryLock } from "./file-system.js";
import { GroupTail } from "./group-tail.js";
import { openLog } from "./open-log.js";
import type { OpenedLog } from "./open-log.js";
import { checkOptions } from "./options.js";
import type { LogWriterOptions } from "./options.js";
import { EntryReader } from "./reader.js";
import { SealTimer } from "./seal-timer.js";
import type { RecoveredShapes, ShapeBuilder } from "./shapes.js";
import { groupStats } from "./stats.js";
import type { WalStats } from "./stats.js";
import { TermRuns } from "./term-runs.js";
import type { LogBatch, RecoveredGroup } from "./types.js";

/** An idle log notices within this time that its file is gone (W16). */
const VERIFY_PLACE_MS = 2_000;

/**
 * The write-ahead log. Appends that arrive while one batch is being written and synced form the next batch, which gives
 * group commit without any added delay. An append stays queued until it is known to be on disk. After a write fails,
 * the writer is poisoned and rejects all further calls (W1).
 *
 * Several Raft groups share the log. Each append belongs to one group, gets a position (`seq`), and takes these steps:
 * 1. The group's `GroupTail`, which is its log including the queued appends, validates and accepts the append.
 * 2. The append waits in the `CommitQueue` until `#writeNext` hands it to the `WalAppender` as part of a batch.
 * 3. Once the batch is synced, `#onBatchWritten` dequeues it, tells the tails, and notifies the waiters.
 *
 * After a pause and on closing, the writer adds a *seal*: an empty batch that shows that the one before it is complete.
 *
 * The writer is open while `#closing` and `#finalError` are both null. `close` sets `#closing`, after which only the
 * queued appends are still written. `#finalError` is set when that is done, or at once by a failure.
 */
export class LogWriter {
  /** The writer epoch, which increases each time the log is opened (W6). */
  readonly epoch: number;
  readonly durability: DurabilityNotifier;
  readonly #appender: WalAppender;
  readonly #reader: EntryReader;
  readonly #lock: DirectoryLock;
  readonly #onEvent: WalEventHandler;
  /** Null in the WAL-only mode, which has no memtable. */
  readonly #memtableBytes: number | null;
  readonly #recovered = new Map<GroupId, RecoveredGroup>();
  readonly #shapes = new Map<GroupId, ShapeBuilder>();
  readonly #tails = new Map<GroupId, GroupTail>();
  readonly #queue: CommitQueue;
  readonly #compaction: Compaction;
  readonly #sealTimer: SealTimer;
  #placeTimer: Timer | undefined;
  #lastSeq: number;
  /** Whether a batch or a seal is scheduled or being written. `#onDrained` is called when that ends. */
  #isWriting = false;
  /** Whether no append has been written since the opening or the last seal. */
  #isSealed = true;
  #finalError: WalPoisonedError | WalClosedError | null = null;
  #closing: Promise<void> | null = null;
  #onDrained: (() => void) | null = null;

  /**
   * Locks, opens and recovers the log in `dir`. File system errors are passed on unchanged.
   * @throws {WalOptionError | WalLockedError | WalCorruptError | WalEpochError | WalFormatError}
   */
  static async open(options: LogWriterOptions): Promise<LogWriter> {
    const settings = checkOptions(options);
    await settings.fileSystem.makeDirectory(settings.dir);
    const lock = await settings.fileSystem.lock(settings.dir);
    try {
      return new LogWriter(settings, lock, await openLog(settings));
    } catch (error) {
      await lock.release();
      throw error;
    }
  }

  private constructor(options: Required<LogWriterOptions>, lock: DirectoryLock, log: OpenedLog) {
    this.#lock = lock;
    this.#appender = log.appender;
    this.epoch = log.appender.epoch;
    this.durability = new DurabilityNotifier(log.lastSeq);
    this.#lastSeq = log.lastSeq;
    this.#onEvent = options.onEvent;
    this.#memtableBytes = options.enableMemtable ? options.memtableBytes : null;
    this.#reader = new EntryReader(options.fileSystem, log.appender.segments);
    this.#queue = new CommitQueue(options.segmentBytes);
    this.#compaction = new Compaction({
      fileSystem: options.fileSystem,
      dir: options.dir,
      segments: log.appender.segments,
      spares: log.appender.spares,
      groups: log.appender.groups,
      onEvent: options.onEvent,
    });
    this.#sealTimer = new SealTimer(options.clock, options.sealAfterMs, () => this.#seal());
    for (const [group, { written, shapes }] of log.groups) {
      const { hardState, base, lastIndex } = written;
      this.#recovered.set(group, { group, hardState, base, lastIndex });
      this.#shapes.set(group, shapes);
      const runs = shapes.runs.copy();
      this.#tails.set(
        group,
        new GroupTail({ group, base, lastIndex, runs, memtableBytes: this.#memtableBytes }),
      );
    }
    this.#watchPlace();
    const { segments, bytes } = this.stats();
    this.#onEvent({
      kind: "opened",
      dir: options.dir,
      epoch: this.epoch,
      segments,
      bytes,
      groups: log.groups.size,
    });
  }

  /** Returns the group's state as of opening, or null if the log did not contain the group. */
  recovered(group: GroupId): RecoveredGroup | null {
    return this.#recovered.get(group) ?? null;
  }

  groups(): GroupId[] {
    return [...this.#tails.keys()];
  }

  /**
   * Hands over the metadata of the group's recovered entries, from which the Raft core starts. Returns null on a second
   * call, or if the log did not contain the group.
   */
  shapes(group: GroupId): RecoveredShapes | null {
    const shapes = this.#shapes.get(group);
    this.#shapes.delete(group);
    return shapes === undefined ? null : shapes.finish();
  }

  /**
   * Queues a batch and returns its position, which can be awaited through `durability`. Positions are shared by all
   * groups and continue from the highest recovered one (W8). The entries are readable at once. An empty batch is a
   * barrier, which is durable once all earlier batches are.
   * @throws {InvariantViolation} if the entries do not continue the group's log. Nothing is queued then.
   * @throws {WalPoisonedError | WalClosedError}
   */
  append(batch: LogBatch): number {
    this.#checkOpen();
    const seq = this.#lastSeq + 1;
    let tail = this.#tails.get(batch.group);
    if (tail === undefined) {
      tail = new GroupTail({
        group: batch.group,
        base: null,
        lastIndex: logIndex(0),
        runs: new TermRuns(),
        memtableBytes: this.#memtableBytes,
      });
    }
    this.#queue.push(tail.accept(batch, seq));
    this.#tails.set(batch.group, tail);
    this.#lastSeq = seq;
    if (!this.#isWriting) {
      // Deferred to a microtask, so that other appends made by the current task join the same batch.
      this.#isWriting = true;
      queueMicrotask(this.#writeNext);
    }
    return seq;
  }

  /**
   * Returns as many of the entries [from, to) as fit in `maxBytes`, but at least one, from the memtable. The entries
   * need not be durable. Returns null unless the whole range is cached.
   * @throws {MemtableDisabledError | WalPoisonedError | WalClosedError}
   */
  cached(group: GroupId, from: LogIndex, to: LogIndex, maxBytes: number): Frame[] | null {
    this.#checkOpen();
    if (this.#memtableBytes === null) throw new MemtableDisabledError("cached()");
    return this.#tails.get(group)?.memtable?.get(from, to, maxBytes) ?? null;
  }

  /**
   * Returns a prefix of the entries [from, to), from memory or disk. The prefix fits in `maxBytes`, except that the
   * first entry is returned even if it is larger. Without a memtable, the call waits for entries that are not durable
   * yet.
   * @throws {LogCompactedError} if `from` is at or below the base.
   * @throws {LogRangeError} if the range is empty or extends past the last entry.
   * @throws {LogCorruptError} if the data on disk is corrupt (W3).
   * @throws {WalPoisonedError | WalClosedError} if the log has failed (W1) or is closed.
   */
  async read(group: GroupId, range: IndexRange, limit: { readonly maxBytes: number }): Promise<Frame[]> {
    const { from, to } = range;
    for (;;) {
      this.#checkOpen();
      const tail = this.#tails.get(group);
      const lastIndex = tail?.lastIndex ?? 0;
      if (tail !== undefined && from <= tail.baseIndex)
        throw new LogCompactedError(group, from, tail.baseIndex);
      if (tail === undefined || from >= to || to > lastIndex + 1)
        throw new LogRangeError(group, from, to, lastIndex);
      const cached = tail.memtable?.get(from, to, limit.maxBytes) ?? null;
      if (cached !== null) return cached;
      // `written` is the group's log on disk, while `tail` includes queued appends. Only the entries below
      // `tail.stable` can be read from disk.
      const written = this.#appender.groups.get(group);
      if (written === undefined || from >= tail.stable) {
        await this.#whenDurable(this.#lastSeq);
        continue;
      }
      const rewritesBefore = tail.rewrites;
      const end = logIndex(Math.min(to, tail.stable));
      const request = { group, from, to: end, bytesMax: limit.maxBytes };
      const framesOrError = await this.#reader
        .read(written.positions, request)
        .catch((error: Error) => error);
      this.#checkOpen();
      // If entries were overwritten or compacted during the read, neither its result nor its error can be trusted.
      if (tail.rewrites !== rewritesBefore || from <= tail.baseIndex) continue;
      // `instanceof Error` would miss an error that was created in another VM context.
      if (!Array.isArray(framesOrError)) throw framesOrError;
      return framesOrError;
    }
  }

  /**
   * Discards the entries up to `base.index` (§5.1), which become unreadable at once. Syncs the new base, then deletes
   * the segments that no group needs, oldest first (W5). At most `sparesMax` files are kept for recycling (W13). If a
   * close or a crash interrupts the deletion, another call with the same base resumes it.
   * @throws {InvariantViolation} if `base` is not in the group's log or moves back. Nothing is queued then.
   * @throws {WalPoisonedError | WalClosedError} if the log has failed or is closed. A failed deletion poisons it (W1).
   */
  async compact(
    group: GroupId,
    base: LogBase,
    { sparesMax = 0 }: { readonly sparesMax?: number } = {},
  ): Promise<DeletedSegments> {
    this.#checkOpen();
    const tail = this.#tails.get(group);
    invariant(tail?.holds(base) === true, `the log of group ${group} contains the new base`);
    await this.#whenDurable(this.append({ group, hardState: null, base, entries: [] }));
    try {
      return await this.#compaction.run(() => this.#finalError !== null || this.#closing !== null, sparesMax);
    } catch (error) {
      throw this.#poison(error as Error);
    }
  }

  /**
   * Returns the group's first index within the last `bytesMax` bytes of the log, to a precision of 64 KiB. The bytes of
   * all groups count. If no entry is that close to the end, returns the index after the last entry.
   */
  tailStart(group: GroupId, bytesMax: number): LogIndex {
    this.#checkOpen();
    const bytesToLogEnd = new Map<number, number>();
    let bytes = 0;
    for (const segment of this.#appender.segments.toReversed()) {
      bytes += segment.bytes;
      bytesToLogEnd.set(segment.number, bytes);
    }
    const written = this.#appender.groups.get(group);
    const first = written?.positions.firstWithin(
      bytesMax,
      (mark) => (bytesToLogEnd.get(mark.segment) ?? Infinity) - mark.offset,
    );
    return first ?? logIndex((written?.lastIndex ?? 0) + 1);
  }

  get spareSegments(): number {
    return this.#appender.spares.length;
  }

  /** @internal The bytes written to the last segment, and whether the next one has its disk space already. */
  get lastSegment(): { readonly bytes: number; readonly hasNext: boolean } {
    return { bytes: this.#appender.segments.at(-1)?.bytes ?? 0, hasNext: this.#appender.hasNextSegment };
  }

  /** @internal Poisons the log, and returns the error, if its path no longer leads to the open file (W16). */
  async verifyPlace(): Promise<Error | null> {
    const { file } = this.#appender;
    const error = await file?.verifyPlace?.().catch((cause: Error) => cause);
    // The error is ignored if the log has moved to another segment meanwhile, because it may have compacted this one.
    return error === undefined || file !== this.#appender.file ? null : this.#poison(error);
  }

  /** @internal The paths of the segments that the next start needs. */
  get neededPaths(): string[] {
    const { segment } = this.#compaction.pin();
    return this.#appender.segments.flatMap(({ number, path }) => (number >= segment ? path : []));
  }

  /** Calls `verifyPlace` periodically. The calls never overlap, so a hung disk holds only one thread of the pool. */
  #watchPlace(): void {
    if (!this.#appender.file?.verifyPlace || this.#finalError !== null || this.#closing !== null) return;
    const look = (): void => void this.verifyPlace().then(() => this.#watchPlace());
    this.#placeTimer = setTimeout(look, VERIFY_PLACE_MS);
    this.#placeTimer.unref();
  }

  stats(): WalStats {
    let bytes = 0;
    for (const segment of this.#appender.segments) bytes += segment.bytes;
    return {
      epoch: this.epoch,
      groups: [...this.#tails.values()].map(groupStats),
      nextSeq: this.#lastSeq + 1,
      durableSeq: this.durability.durableSeq,
      segments: this.#appender.segments.length,
      bytes,
      pinnedBy: this.#compaction.pin().group,
      queuedAppends: this.#queue.length,
      queuedBytes: this.#queue.bytes,
      batches: this.#appender.batches,
      fsyncs: this.#appender.syncs,
    };
  }

  /**
   * Rejects further appends, writes the queued ones, seals the log and unlocks the directory. After a failure it only
   * releases its resources. Repeated calls return the same promise.
   */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    clearTimeout(this.#placeTimer);
    this.#sealTimer.stop();
    await this.#whenDrained();
    await this.#compaction.idle();
    if (this.#finalError === null && !this.#isSealed) {
      this.#seal();
      await this.#whenDrained();
    }
    this.#finalError ??= new WalClosedError();
    this.durability.end(this.#finalError);
    try {
      await this.#appender.close();
    } finally {
      await this.#lock.release();
    }
  }

  #whenDrained(): Promise<void> {
    return new Promise((resolve) => {
      if (this.#isWriting) this.#onDrained = resolve;
      else resolve();
    });
  }

  #whenDurable(seq: number): Promise<void> {
    return new Promise((resolve, reject) => {
      this.durability.wait(seq, (error) => (error === null ? resolve() : reject(error)));
    });
  }

  #checkOpen(): void {
    if (this.#finalError !== null) throw this.#finalError;
    if (this.#closing !== null) throw new WalClosedError();
  }

  readonly #writeNext = (): void => {
    // `snapshot` selects the next batch, which stays in the queue until `commit`.
    const appends = this.#queue.snapshot();
    // Barriers alone need no write, because all earlier batches are already durable.
    if (appends.every((append) => append.bytes === 0)) {
      queueMicrotask(() => this.#onBatchWritten(null));
      return;
    }
    this.#isSealed = false;
    this.#appender.append(appends, (error) => this.#onBatchWritten(error));
  };

  /** Writes an empty batch, so that corruption in the previous batch cannot be mistaken for a torn tail (W3). */
  #seal(): void {
    if (this.#isWriting || this.#isSealed || this.#finalError !== null) return;
    this.#isWriting = true;
    this.#isSealed = true;
    this.#appender.append([], (error) => this.#onBatchWritten(error));
  }

  #onBatchWritten(error: Error | null): void {
    if (error !== null) this.#poison(error);
    if (this.#finalError !== null) {
      this.#becomeIdle();
      return;
    }
    const appends = this.#queue.commit();
    for (const append of appends) this.#tails.get(append.group)?.settle(append);
    // Start the next write before notifying the waiters, to keep the disk busy.
    if (this.#queue.length > 0) this.#writeNext();
    else this.#becomeIdle();
    if (!this.#isSealed && this.#closing === null) this.#sealTimer.written();
    const last = appends.at(-1);
    if (last !== undefined) this.durability.advance(last.seq);
  }

  #becomeIdle(): void {
    this.#isWriting = false;
    this.#onDrained?.();
    this.#onDrained = null;
  }

  /** Fails the log permanently. A retried sync could succeed even though the kernel has dropped the data (W1). */
  #poison(cause: Error): Error {
    if (this.#finalError !== null) return this.#finalError;
    const error = new WalPoisonedError(cause);
    this.#finalError = error;
    this.#appender.fail(error);
    this.#sealTimer.stop();
    this.durability.end(error);
    this.#onEvent({ kind: "poisoned", error });
    return error;
  }
}
