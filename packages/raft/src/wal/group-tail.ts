import { invariant } from "../core/invariant.js";
import { logIndex } from "../core/types.js";
import type { GroupId, HardState, LogBase, LogIndex } from "../core/types.js";
import type { Append } from "./appender.js";
import { recordBytes } from "./batch-encoder.js";
import { GroupMemtable } from "./memtable.js";
import { BATCH_BYTES_MAX, encodeBase, encodeHardState } from "./record.js";
import type { TermRuns } from "./term-runs.js";
import type { LogBatch } from "./types.js";

const NO_ENTRIES = logIndex(0);
/** Half the batch limit, which leaves room for the state of all groups in a segment's first batch. */
const APPEND_BYTES_MAX = BATCH_BYTES_MAX / 2;

/** The pending append `seq` replaces the entries from `from` on, so their copies on disk are stale. */
interface Overwrite {
  readonly seq: number;
  readonly from: LogIndex;
}

/**
 * One group's log, including queued appends. Validates each append and tracks which entries are readable on disk. An
 * append passes through it twice: `accept` when it is queued, and `settle` when it is durable.
 *
 * The entries below `stable` can be read from disk. An *overwrite* is an append that replaces existing entries, or
 * whose base leaves the log empty. `accept` lowers `stable` to the first index that an overwrite replaces, because the
 * copies on disk are stale from there on. `settle` raises it again, but never beyond an overwrite that is still queued.
 */
export class GroupTail {
  readonly group: GroupId;
  readonly memtable: GroupMemtable | null;
  #base: LogBase | null;
  #lastIndex: LogIndex;
  readonly #termRuns: TermRuns;
  /** Entries below this index are durable and are not being overwritten. */
  #stableEnd: LogIndex;
  #pendingOverwrites: Overwrite[] = [];
  /** Counts overwrites, so that a disk read can detect that it raced with one. */
  #overwriteCount = 0;

  constructor(options: {
    readonly group: GroupId;
    readonly base: LogBase | null;
    readonly lastIndex: LogIndex;
    readonly runs: TermRuns;
    readonly memtableBytes: number | null;
  }) {
    this.group = options.group;
    this.#base = options.base;
    this.#lastIndex = options.lastIndex;
    this.#termRuns = options.runs;
    this.#stableEnd = logIndex(options.lastIndex + 1);
    this.memtable =
      options.memtableBytes === null ? null : new GroupMemtable(options.memtableBytes, this.#stableEnd);
  }

  get baseIndex(): LogIndex {
    return this.#base?.index ?? NO_ENTRIES;
  }

  get lastIndex(): LogIndex {
    return this.#lastIndex;
  }

  get stable(): LogIndex {
    return this.#stableEnd;
  }

  get rewrites(): number {
    return this.#overwriteCount;
  }

  /**
   * Validates the group's next batch, applies it to this object, and returns it as an `Append` ready to be written.
   *
   * The batch may set a new base, which is the last compacted entry. If that entry's index and term match the log, the
   * entries after it are kept. Otherwise the whole log is dropped (R23).
   * @throws {InvariantViolation} if the entries leave a gap or the base moves back. Nothing is changed then.
   */
  accept(batch: LogBatch, seq: number): Append {
    const baseLastIndex = this.#lastIndexWith(batch.base);
    this.#check(batch, batch.base?.index ?? this.baseIndex, baseLastIndex);
    const control: Buffer[] = [];
    if (batch.hardState !== null) control.push(encodeHardState(this.group, batch.hardState));
    if (batch.base !== null) {
      control.push(encodeBase(this.group, batch.base, baseLastIndex));
      this.#setBase(batch.base, baseLastIndex, seq);
    }
    this.#addEntries(batch, seq);
    return appendOf(batch, seq, control, baseLastIndex);
  }

  /** Called when `append` and all earlier appends are on disk. */
  settle(append: Append): void {
    if (append.base === null && append.entries.length === 0) return;
    if (this.#pendingOverwrites.length > 0)
      this.#pendingOverwrites = this.#pendingOverwrites.filter((entry) => entry.seq > append.seq);
    // The log is durable to the end of this append, but a later append may be about to overwrite a part of it.
    let stable = (append.entries.at(-1)?.index ?? append.baseLastIndex) + 1;
    for (const overwrite of this.#pendingOverwrites) stable = Math.min(stable, overwrite.from);
    this.#stableEnd = logIndex(stable);
    this.memtable?.evict(this.#stableEnd);
  }

  /** Whether the index and term of `base` match an entry of the log or the log's current base. */
  holds(base: LogBase): boolean {
    if (base.index > this.#lastIndex) return false;
    if (base.index === this.baseIndex) return this.#base === null || this.#base.term === base.term;
    return this.#termRuns.at(base.index) === base.term;
  }

  /** Returns the log's last index after `base` is set. */
  #lastIndexWith(base: LogBase | null): LogIndex {
    if (base === null) return this.#lastIndex;
    return this.holds(base) ? this.#lastIndex : base.index;
  }

  #check(batch: LogBatch, baseIndex: LogIndex, lastIndex: LogIndex): void {
    invariant(baseIndex >= this.baseIndex, "the base of a log never goes back (R23)");
    invariant(
      recordBytes([], batch.entries) <= APPEND_BYTES_MAX,
      `an append has at most ${APPEND_BYTES_MAX} bytes`,
    );
    const first = batch.entries[0];
    if (first === undefined) return;
    invariant(first.index > baseIndex, `entry ${first.index} is not above the base ${baseIndex}`);
    invariant(first.index <= lastIndex + 1, `entry ${first.index} does not follow the last, ${lastIndex}`);
    let index: number = first.index;
    for (const frame of batch.entries) {
      invariant(
        frame.index === index && frame.group === this.group,
        "entries of a batch are of one group, without gaps",
      );
      index += 1;
    }
  }

  #setBase(base: LogBase, lastIndex: LogIndex, seq: number): void {
    const keepsEntries = lastIndex > base.index;
    const next = logIndex(lastIndex + 1);
    if (keepsEntries) {
      this.#termRuns.dropThrough(base.index);
      this.memtable?.dropBefore(logIndex(base.index + 1));
    } else {
      this.#termRuns.clear();
      this.memtable?.restart(next);
      // The whole log is dropped. It starts after the old base, which `baseIndex` still returns here.
      this.#noteOverwrite(logIndex(Math.min(this.baseIndex + 1, next)), seq);
    }
    this.#base = base;
    this.#lastIndex = lastIndex;
  }

  #addEntries(batch: LogBatch, seq: number): void {
    const first = batch.entries[0];
    if (first === undefined) return;
    if (first.index <= this.#lastIndex) {
      this.#termRuns.truncate(first.index);
      this.#noteOverwrite(first.index, seq);
    }
    for (const frame of batch.entries) this.#termRuns.add(frame.index, frame.term);
    this.#lastIndex = logIndex(first.index + batch.entries.length - 1);
    this.memtable?.add(batch.entries);
  }

  #noteOverwrite(from: LogIndex, seq: number): void {
    this.#overwriteCount += 1;
    this.#pendingOverwrites.push({ seq, from });
    this.#stableEnd = logIndex(Math.min(this.#stableEnd, from));
  }
}

function appendOf(batch: LogBatch, seq: number, control: readonly Buffer[], baseLastIndex: LogIndex): Append {
  const hardState: HardState | null = batch.hardState;
  return {
    control,
    entries: batch.entries,
    bytes: recordBytes(control, batch.entries),
    seq,
    group: batch.group,
    hardState,
    base: batch.base,
    baseLastIndex,
  };
}
