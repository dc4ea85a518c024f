import { simulator, tunable } from "@raftkv/base";
import type { CommandResult, StateMachine } from "@raftkv/fsm";
import { LogCompactedError, LogRangeError, logIndex } from "raft-ts";
import type { Frame, GroupId, IndexRange, LogIndex, LogWriter, Term } from "raft-ts";
import { clearTimeout, delay, nextTurn, performance, setTimeout, type Timer } from "@raftkv/base/timers";
import type { CatchUpLimits } from "./catch-up-limits.js";

/** A read of the disk lasts several turns of a busy event loop, so it fetches several batches of large entries. */
const READ_BYTES_MAX = 4 * 1024 * 1024;
/** Each entry is verified, so a read is also limited by their number (C5). */
const READ_ENTRIES_MAX = tunable(4_096, [1, 3]);
/**
 * When no client is waiting, entries are collected until there are this many or `LAZY_BATCH_MS` has passed. Small
 * batches cost about 50% more per entry, because each batch starts with cold CPU caches.
 */
const LAZY_BATCH_ENTRIES = tunable(128, [2, 8]);
const LAZY_BATCH_MS = 25;
/** Small entries can have large results, so a batch also ends when its results reach this size (C7). */
const ANSWER_BYTES_MAX = tunable(4 * 1024 * 1024, [1, 512]);

export interface ApplierOptions {
  readonly group: GroupId;
  readonly limits: CatchUpLimits;
  readonly log: Pick<LogWriter, "cached" | "read">;
  /** Returns the current state machine, which changes when a snapshot is installed. */
  readonly machine: () => Pick<StateMachine, "apply">;
  /** The index of the checkpoint at which the store was opened. */
  readonly appliedIndex: LogIndex;
  /** Whether the state is needed soon, because this server is the leader or has pending writes, readers or watches. */
  readonly isAwaited: () => boolean;
  /** Called for each applied entry, in log order. `result` is null if the entry is not a command. */
  readonly onResult: (index: LogIndex, term: Term, result: CommandResult | null) => void;
  /** Called after the results of each batch, with its last index, its number of entries and its size. */
  readonly onApplied: (index: LogIndex, entries: number, bytes: number) => void;
  readonly onTook: (tookMs: number) => void;
  /** An entry that cannot be applied is a fatal error. It is never skipped (F4). */
  readonly onFailed: (error: unknown) => void;
}

/** The interface that `Applier` and `WitnessApplier` share. */
export interface Applies {
  readonly appliedIndex: LogIndex;
  /**
   * The highest committed index that may be read from the log. Do not use the core's commit index for reading. The core
   * runs up to one event-loop turn ahead of the log, so the log may still hold entries that the core has replaced.
   */
  readonly commitIndex: LogIndex;
  /** Adds newly committed entries. The range must follow the previous one, or the index given to `resume`. */
  add(range: IndexRange): void;
  /** Whether this member's log has lacked committed entries, and its store has not caught up since. */
  readonly isCatchingUp: boolean;
  /** Notes that the log still lacks committed entries after an append of this size, so that fetching comes first. */
  giveWay(entries: number, bytes: number): void;
  /** Applies the collected entries now, because a client is about to read. */
  hurry(): void;
  /**
   * Pauses applying so that a snapshot can be installed (R23), and resolves when the current batch has finished. Call
   * this before writing the snapshot's base to the log, because that write removes the earlier entries.
   */
  suspend(): Promise<void>;
  readonly isSuspended: boolean;
  /** Continues after a snapshot that covers the log up to `index`. */
  resume(index: LogIndex): void;
  stop(): Promise<void>;
}

/** Feeds committed entries to the state machine in log order, one batch at a time. */
export class Applier implements Applies {
  readonly #options: ApplierOptions;
  #appliedIndex: LogIndex;
  #commitIndex: LogIndex;
  #running = false;
  /** The number of snapshot installations in progress. */
  #suspensions = 0;
  #stopped = false;
  #idleWaiters: (() => void)[] = [];
  #lazyBatchTimer: Timer | null = null;
  /** This read of the disk runs while the entries before it are applied. */
  #readAhead: Promise<Frame[] | null> | null = null;
  /** When the log fell behind, and until when batches wait. It is null while the store keeps up. */
  #fetching: { readonly sinceMs: number; untilMs: number } | null = null;

  constructor(options: ApplierOptions) {
    this.#options = options;
    this.#appliedIndex = options.appliedIndex;
    this.#commitIndex = options.appliedIndex;
  }

  get appliedIndex(): LogIndex {
    return this.#appliedIndex;
  }

  get commitIndex(): LogIndex {
    return this.#commitIndex;
  }

  add(range: IndexRange): void {
    this.#commitIndex = logIndex(range.to - 1);
    const isBatchFull = this.#commitIndex - this.#appliedIndex >= LAZY_BATCH_ENTRIES;
    if (isBatchFull || this.#options.isAwaited()) this.#start();
    else this.#lazyBatchTimer ??= setTimeout(() => this.#start(), LAZY_BATCH_MS);
  }

  get isCatchingUp(): boolean {
    return this.#fetching !== null;
  }

  giveWay(entries: number, bytes: number): void {
    const { limits } = this.#options;
    const nowMs = performance.now();
    const fetching = (this.#fetching ??= { sinceMs: nowMs, untilMs: nowMs });
    const costMs = entries * limits.entryMs + bytes / limits.bytesPerMs;
    const untilMs = Math.max(fetching.untilMs, nowMs) + costMs;
    fetching.untilMs = Math.min(untilMs, nowMs + limits.aheadMsMax, fetching.sinceMs + limits.msMax);
  }

  hurry(): void {
    if (this.#lazyBatchTimer !== null) this.#start();
  }

  suspend(): Promise<void> {
    this.#suspensions += 1;
    return this.#whenIdle();
  }

  resume(index: LogIndex): void {
    this.#suspensions -= 1;
    this.#fetching = null;
    this.#appliedIndex = index;
    this.#commitIndex = logIndex(Math.max(this.#commitIndex, index));
    this.#start();
  }

  stop(): Promise<void> {
    this.#stopped = true;
    this.#stopTimer();
    return this.#whenIdle();
  }

  get isSuspended(): boolean {
    return this.#suspensions > 0;
  }

  get #isStoppedOrSuspended(): boolean {
    return this.#stopped || this.isSuspended;
  }

  #stopTimer(): void {
    if (this.#lazyBatchTimer !== null) clearTimeout(this.#lazyBatchTimer);
    this.#lazyBatchTimer = null;
  }

  #start(): void {
    this.#stopTimer();
    if (this.#running || this.#isStoppedOrSuspended || this.#appliedIndex >= this.#commitIndex) return;
    this.#running = true;
    void this.#run().catch(this.#options.onFailed);
  }

  async #whenIdle(): Promise<void> {
    if (!this.#running) return;
    await new Promise<void>((resolve) => this.#idleWaiters.push(resolve));
  }

  async #run(): Promise<void> {
    try {
      for (;;) {
        const commitIndexBefore = this.#commitIndex;
        await this.#applyNext();
        if (this.#appliedIndex >= this.#commitIndex || this.#isStoppedOrSuspended) return;
        // If the batch left some of the entries up to `commitIndexBefore` unapplied, there is a backlog, so let other
        // work run before the next batch. If only newly committed entries remain, apply them without yielding.
        if (this.#appliedIndex < commitIndexBefore) await nextTurn();
      }
    } finally {
      this.#running = false;
      for (const resolve of this.#idleWaiters) resolve();
      this.#idleWaiters = [];
    }
  }

  async #applyNext(): Promise<void> {
    const { limits } = this.#options;
    const readLag = simulator?.lag("reading entries");
    if (readLag !== undefined) await readLag;
    const frames = await this.#read();
    if (frames === null) return;
    // The state machine may stop early, at `ANSWER_BYTES_MAX`. It returns one result for each entry that it applied.
    for (let at = 0; at < frames.length && !this.#isStoppedOrSuspended;) {
      const waitMs = this.#fetching === null ? -Infinity : this.#fetching.untilMs - performance.now();
      if (waitMs > 0) {
        await delay(Math.ceil(waitMs));
        continue;
      }
      const isFetching = waitMs > -limits.aheadMsMax;
      const batch = batchAt(frames, at, isFetching ? limits.fetchingBatchBytesMax : limits.batchBytesMax);
      const startMs = performance.now();
      const results = await this.#options.machine().apply(batch, ANSWER_BYTES_MAX);
      this.#options.onTook(performance.now() - startMs);
      const reportLag = simulator?.lag("reporting results", results.length);
      if (reportLag !== undefined) await reportLag;
      this.#reportApplied(frames.slice(at, at + results.length), results);
      at += results.length;
      // Let the replies go out before producing more results.
      if (at < frames.length) await nextTurn();
    }
  }

  #reportApplied(frames: readonly Frame[], results: readonly (CommandResult | null)[]): void {
    const { onApplied, onResult } = this.#options;
    let bytes = 0;
    for (const [at, frame] of frames.entries()) {
      onResult(frame.index, frame.term, results[at] ?? null);
      bytes += frame.size;
    }
    this.#appliedIndex = frames.at(-1)?.index ?? this.#appliedIndex;
    if (this.#appliedIndex >= this.#commitIndex) this.#fetching = null;
    onApplied(this.#appliedIndex, frames.length, bytes);
  }

  /** Returns the next entries, or null if a snapshot replaced them during the read. */
  async #read(): Promise<Frame[] | null> {
    const from = logIndex(this.#appliedIndex + 1);
    const readAhead = this.#readAhead;
    this.#readAhead = null;
    try {
      const cached = this.#cached(from, this.#options.limits.batchBytesMax);
      if (cached !== null) return cached;
      const ahead = await readAhead;
      const frames = ahead?.[0]?.index === from ? ahead : await this.#readDisk(from);
      const next = logIndex(from + frames.length);
      // If the read-ahead fails, the entries are read again when they are due, and that read reports the error.
      if (next <= this.#commitIndex && !this.#isStoppedOrSuspended && this.#cached(next, 1) === null)
        this.#readAhead = this.#readDisk(next).catch(() => null);
      return frames;
    } catch (error) {
      const isGone = error instanceof LogCompactedError || error instanceof LogRangeError;
      if (isGone && this.isSuspended) return null;
      throw error;
    }
  }

  #cached(from: LogIndex, maxBytes: number): Frame[] | null {
    const { group, log } = this.#options;
    return log.cached(group, from, logIndex(this.#commitIndex + 1), maxBytes);
  }

  #readDisk(from: LogIndex): Promise<Frame[]> {
    const { group, log } = this.#options;
    const to = logIndex(Math.min(this.#commitIndex + 1, from + READ_ENTRIES_MAX));
    return log.read(group, { from, to }, { maxBytes: READ_BYTES_MAX });
  }
}

/** Returns the frames from position `from` on that fit in `bytesMax`, but at least one. */
function batchAt(frames: readonly Frame[], from: number, bytesMax: number): Frame[] {
  let to = from;
  for (let bytes = 0; to < frames.length; to += 1) {
    bytes += (frames[to] as Frame).size;
    if (bytes > bytesMax && to > from) break;
  }
  return frames.slice(from, to);
}
