import { tunable } from "@raftkv/base";
import { partitionPoint } from "../core/search.js";
import type { LogIndex } from "../core/types.js";
import { checkedFrame, frameSizeAt } from "../frame.js";
import type { Frame } from "../frame.js";
import { MemtableBlocks } from "./memtable-blocks.js";
import type { Block } from "./memtable-blocks.js";

/** Finding an entry in a run is a linear scan, so runs are kept short. */
const RUN_ENTRIES_MAX = tunable(64, [2]);

/** The entries [from, to), stored consecutively in the block's bytes [start, end). */
interface Run {
  readonly block: Block;
  from: number;
  to: number;
  start: number;
  end: number;
}

/** Whole frames in the bytes [start, end) of `source`. */
interface Piece {
  readonly source: Buffer;
  readonly start: number;
  readonly end: number;
}

/**
 * Caches one group's recent entries for replication and apply. The size is bounded. The oldest entries are evicted
 * first, but never before they can be read from disk.
 *
 * The design keeps garbage collection cheap. Entries are copied into pooled blocks, so their original buffers can be
 * freed early. A read copies them out again, at about 30 ns per entry. The memtable also keeps one object per run of
 * consecutive entries instead of one per entry.
 */
export class GroupMemtable {
  readonly #bytesMax: number;
  readonly #blocks: MemtableBlocks;
  /** Ascending and contiguous. The slots before #head have been evicted. */
  #runs: (Run | undefined)[] = [];
  #head = 0;
  #firstIndex: number;
  #nextIndex: number;
  #bytes = 0;
  /** The frames of the last `add`. They are requested most often, so they are returned without copying. */
  #lastAdded: readonly Frame[] = [];
  #lastAddedFrom = 0;

  constructor(bytesMax: number, nextIndex: number) {
    this.#bytesMax = bytesMax;
    this.#blocks = new MemtableBlocks(bytesMax);
    this.#firstIndex = nextIndex;
    this.#nextIndex = nextIndex;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get firstIndex(): number {
    return this.#firstIndex;
  }

  get nextIndex(): number {
    return this.#nextIndex;
  }

  /** Adds consecutive entries, replacing all existing entries from the first one's index on. */
  add(frames: readonly Frame[]): void {
    const first = frames[0];
    if (first === undefined) return;
    if (first.index < this.#firstIndex) this.restart(first.index);
    else this.truncate(first.index);
    this.#copyAllIn(frames, first);
    this.#nextIndex = first.index + frames.length;
    this.#lastAdded = frames;
    this.#lastAddedFrom = first.index;
  }

  truncate(from: number): void {
    if (from >= this.#nextIndex) return;
    this.#lastAdded = [];
    for (let last = this.#lastRun(); last !== undefined && last.to > from; last = this.#lastRun()) {
      if (last.from >= from) this.#dropLastRun(last);
      else this.#shortenRun(last, from);
    }
    this.#nextIndex = Math.max(from, this.#firstIndex);
  }

  restart(nextIndex: number): void {
    for (let at = this.#head; at < this.#runs.length; at += 1)
      this.#blocks.release((this.#runs[at] as Run).block);
    this.#runs = [];
    this.#head = 0;
    this.#bytes = 0;
    this.#lastAdded = [];
    this.#firstIndex = nextIndex;
    this.#nextIndex = nextIndex;
  }

  dropBefore(index: LogIndex): void {
    if (index >= this.#nextIndex) {
      this.restart(index);
      return;
    }
    if (index <= this.#firstIndex) return;
    while ((this.#runs[this.#head]?.to ?? index) < index) this.#dropFirstRun();
    const first = this.#runs[this.#head];
    if (first !== undefined) {
      const start = offsetIn(first, index);
      this.#bytes -= start - first.start;
      first.start = start;
      first.from = index;
    }
    this.#firstIndex = index;
    this.#trimEvictedSlots();
  }

  /** Evicts the oldest runs until the rest fits. Entries from `stable` on stay, since they are not yet on disk. */
  evict(stable: LogIndex): void {
    while (this.#bytes > this.#bytesMax && (this.#runs[this.#head]?.to ?? Infinity) <= stable)
      this.#dropFirstRun();
    this.#trimEvictedSlots();
  }

  /** Returns the entries [from, to) that fit in `bytesMax` (at least one), or null if the range is not all cached. */
  get(from: LogIndex, to: LogIndex, bytesMax: number): Frame[] | null {
    if (from < this.#firstIndex || to > this.#nextIndex || from >= to) return null;
    // The entries below `copiedTo` are copied out of the blocks, and the rest come from `#lastAdded`.
    const lastAddedFrom = this.#lastAdded.length === 0 ? Infinity : this.#lastAddedFrom;
    const copiedTo = Math.min(to, lastAddedFrom);
    const frames = from < copiedTo ? this.#copyOut(from, copiedTo, bytesMax) : [];
    const hasReachedBytesMax = from + frames.length < copiedTo;
    if (hasReachedBytesMax) return frames;
    let bytes = 0;
    for (const { size } of frames) bytes += size;
    for (let index = from + frames.length; index < to; index += 1) {
      const frame = this.#lastAdded[index - lastAddedFrom] as Frame;
      bytes += frame.size;
      if (bytes > bytesMax && frames.length > 0) return frames;
      frames.push(frame);
    }
    return frames;
  }

  /** Copies the frames, which begin with `first`, into blocks. Frames that are adjacent in memory take one copy. */
  #copyAllIn(frames: readonly Frame[], first: Frame): void {
    // The run being collected starts with `runFirst`, and ends at the offset `runEnd` of that frame's buffer.
    let runFirst = first;
    let runEnd = first.end;
    let freeBytes = this.#blocks.ensureCapacity(first.size);
    for (let at = 1; at < frames.length; at += 1) {
      const frame = frames[at] as Frame;
      const isAdjacent = frame.source === runFirst.source && frame.start === runEnd;
      const isRunFull =
        frame.end - runFirst.start > freeBytes || frame.index - runFirst.index === RUN_ENTRIES_MAX;
      if (!isAdjacent || isRunFull) {
        this.#copyIn(runFirst, frame.index, runEnd);
        runFirst = frame;
        freeBytes = this.#blocks.ensureCapacity(frame.size);
      }
      runEnd = frame.end;
    }
    this.#copyIn(runFirst, first.index + frames.length, runEnd);
  }

  /**
   * Copies frames that are adjacent in memory into a block. `runFirst` is the first frame, `to` is the index after the
   * last frame, and `end` is the offset in `runFirst.source` at which the last frame ends.
   */
  #copyIn(runFirst: Frame, to: number, end: number): void {
    const bytes = end - runFirst.start;
    const block = this.#blocks.copy(runFirst.source, runFirst.start, end);
    const start = block.used - bytes;
    this.#bytes += bytes;
    const last = this.#lastRun();
    if (last?.block === block && last.end === start && to - last.from <= RUN_ENTRIES_MAX) {
      last.to = to;
      last.end = block.used;
      return;
    }
    block.runs += 1;
    this.#runs.push({ block, from: runFirst.index, to, start, end: block.used });
  }

  /** Copies the entries [from, to) into a new buffer, limited as in `get`. */
  #copyOut(from: number, to: number, bytesMax: number): Frame[] {
    const pieces: Piece[] = [];
    let bytes = 0;
    let index = from;
    for (let at = this.#runWith(from); index < to; at += 1) {
      const run = this.#runs[at] as Run;
      const source = run.block.bytes;
      const pieceTo = Math.min(to, run.to);
      const start = offsetIn(run, index);
      let end = start;
      for (; index < pieceTo; index += 1) {
        const size = frameSizeAt(source, end);
        if (bytes + size > bytesMax && bytes > 0) break;
        bytes += size;
        end += size;
      }
      pieces.push({ source, start, end });
      const hasReachedBytesMax = index < pieceTo;
      if (hasReachedBytesMax) break;
    }
    return copiedFrames(pieces, bytes);
  }

  #runWith(index: number): number {
    const second = this.#head + 1;
    const hasBegun = (at: number): boolean => (this.#runs[second + at] as Run).from <= index;
    return this.#head + partitionPoint(this.#runs.length - second, hasBegun);
  }

  #lastRun(): Run | undefined {
    return this.#runs.length > this.#head ? this.#runs.at(-1) : undefined;
  }

  #shortenRun(run: Run, to: number): void {
    const end = offsetIn(run, to);
    this.#bytes -= run.end - end;
    run.end = end;
    run.to = to;
  }

  #dropLastRun(last: Run): void {
    this.#bytes -= last.end - last.start;
    this.#runs.pop();
    this.#blocks.release(last.block);
  }

  #dropFirstRun(): void {
    const run = this.#runs[this.#head] as Run;
    this.#runs[this.#head] = undefined;
    this.#bytes -= run.end - run.start;
    this.#head += 1;
    this.#blocks.release(run.block);
    this.#firstIndex = run.to;
    if (run.to > this.#lastAddedFrom) this.#lastAdded = [];
  }

  /** Removes the evicted slots from `#runs` once they are half of it, so that an eviction rarely moves the array. */
  #trimEvictedSlots(): void {
    if (this.#head < 64 || this.#head * 2 < this.#runs.length) return;
    this.#runs = this.#runs.slice(this.#head);
    this.#head = 0;
  }
}

/** Returns the offset of entry `index` in the run's block. */
function offsetIn(run: Run, index: number): number {
  let offset = run.start;
  for (let at = run.from; at < index; at += 1) offset += frameSizeAt(run.block.bytes, offset);
  return offset;
}

/** Joins the pieces, which have `bytes` in all, in a new buffer, and returns the frames in that buffer. */
function copiedFrames(pieces: readonly Piece[], bytes: number): Frame[] {
  const copy = Buffer.allocUnsafe(bytes);
  let filled = 0;
  for (const { source, start, end } of pieces) filled += source.copy(copy, filled, start, end);
  const frames: Frame[] = [];
  for (let offset = 0; offset < bytes;) {
    const frame = checkedFrame(copy, offset);
    frames.push(frame);
    offset = frame.end;
  }
  return frames;
}
