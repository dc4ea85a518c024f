import { partitionPoint } from "raft-ts/internal/search";
import type { HistorySample } from "./history-sample.js";
import { Probes } from "./probes.js";
import type { Keyed } from "./probes.js";

/** The size of a `Block`, in LevelDB tables. */
const TABLES_PER_BLOCK = 4;
/** Limits the size of a merge, because checkpoints and `close` wait for it. A late collector joins several (C29). */
const BLOCKS_PER_MERGE = 2;
/** The assumed size of a change when a sample finds no live changes to measure. */
const CHANGE_BYTES = 256;
/** About this many changes of a block are sampled, to estimate the size of its removed changes (see `Probes`). */
const PROBES_PER_BLOCK = 32;

/** Statistics for the changes from revision `from` up to the start of the next block. */
interface Block {
  readonly from: number;
  records: number;
  bytes: number;
  /** The size of the changes that were removed but still occupy space in a LevelDB table. */
  dead: number;
  /**
   * Whether the block's changes have weights. A block that `survey` built starts as "none", and becomes "needed"
   * when one of its changes is removed. `probe` then makes it "set".
   */
  probes: "set" | "none" | "needed";
}

/** The revisions in [from, to), with the disk size of their changes. */
export interface MergeRange {
  readonly from: number;
  readonly to: number;
  readonly bytes: number;
  readonly deadBytes: number;
  readonly records: number;
}

export function joined(first: MergeRange, next: MergeRange): MergeRange {
  return {
    from: first.from,
    to: Math.max(first.to, next.to),
    bytes: first.bytes + next.bytes,
    deadBytes: first.deadBytes + next.deadBytes,
    records: first.records + next.records,
  };
}

/** Functions that inspect the history that already existed when the store was opened. */
export interface HistorySampler {
  /** Returns the disk size of the changes in the revisions [from, to), including dead ones. */
  readonly sizeOf: (from: number, to: number) => Promise<number>;
  readonly sample: (from: number, to: number) => Promise<HistorySample>;
}

/**
 * Tracks which ranges of history are mostly removed but still occupy disk space.
 *
 * LevelDB frees a deleted record only when it compacts the record's table. New changes always sort after old ones, so
 * LevelDB has no reason to compact old tables. The collector therefore requests a merge (a manual compaction) of each
 * range that is at least half dead by size. Such a merge frees at least as much as it writes.
 *
 * The history is divided into *blocks* of consecutive revisions. The collector reports each change that it scans to
 * `passed`, which grows the last block, and each one that it removes to `removed`. `takeDue` then yields the merges.
 *
 * Sizes are estimates, because the collector does not know the size of a change that it removes. `#probes` remembers a
 * sample of the changes, and gives each a *weight*: 0 if it is not in the sample, and otherwise the bytes for which it
 * stands. Its `add` and `remove` return the same weight for a change, and the blocks add up these weights.
 *
 * History that was collected before the store was opened is never `passed`. `survey` builds its blocks from disk sizes,
 * without weights. Once such a block loses a change, `unprobed` returns it, and the collector reads it into `probe`.
 */
export class Garbage {
  readonly #blockBytes: number;
  readonly #probes: Probes;
  /** The blocks in revision order. The last block is still being filled. */
  readonly #blocks: Block[] = [];
  /** The number of changes that the collector has scanned, and the number of distinct revisions among them. */
  #records = 0;
  #revisions = 0;
  #lastRevision = 0;
  /**
   * True if `takeDue` found nothing and no block has changed since. `takeDue` runs after every read of the store, so
   * this flag saves it from searching the blocks each time.
   */
  #isNothingDue = false;

  constructor({ tableBytes }: { readonly tableBytes: number }) {
    this.#blockBytes = TABLES_PER_BLOCK * Math.max(tableBytes, 1);
    this.#probes = new Probes(this.#blockBytes / PROBES_PER_BLOCK);
  }

  /**
   * Builds blocks for the revisions [1, to), which were collected before the store was opened. Their removed records
   * may still use disk space if the previous process exited before merging. Call this once, before any other method.
   */
  async survey(to: number, { sample, sizeOf }: HistorySampler): Promise<void> {
    if (to <= 1) return;
    this.#lastRevision = to - 1;
    // The range is halved until each piece fits in a block. The lower half is pushed last, so blocks come in order.
    const pendingPieces = [{ from: 1, to, bytes: await sizeOf(1, to) }];
    for (let piece = pendingPieces.pop(); piece !== undefined; piece = pendingPieces.pop()) {
      const { from, to: end, bytes } = piece;
      const middle = from + Math.floor((end - from) / 2);
      if (bytes <= this.#blockBytes || middle === from) {
        if (bytes > 0) this.#append(blockFromSample(from, bytes, await sample(from, end)));
        continue;
      }
      pendingPieces.push({ from: middle, to: end, bytes: await sizeOf(middle, end) });
      pendingPieces.push({ from, to: middle, bytes: await sizeOf(from, middle) });
    }
    this.#isNothingDue = false;
  }

  /** Counts a change that the collector scanned. Calls must be in revision order. */
  passed(revision: number, bytes: number, change?: Keyed): void {
    this.#isNothingDue = false;
    let block = this.#blocks.at(-1);
    if (block === undefined || this.#endsBefore(block, revision)) {
      block = { from: revision, records: 0, bytes: 0, dead: 0, probes: "set" };
      this.#blocks.push(block);
    }
    block.records += 1;
    block.bytes += this.#probes.add(revision, bytes, change);
    this.#records += 1;
    if (revision === this.#lastRevision) return;
    this.#lastRevision = revision;
    this.#revisions += 1;
  }

  /** Whether the last block ends before `revision`. It ends between revisions, once it is full or lacks weights. */
  #endsBefore(lastBlock: Block, revision: number): boolean {
    if (revision <= this.#lastRevision) return false;
    return lastBlock.bytes >= this.#blockBytes || lastBlock.probes !== "set";
  }

  get recordsPerRevision(): number {
    return this.#revisions === 0 ? 1 : this.#records / this.#revisions;
  }

  /** Counts a change that the collector has removed as dead. */
  removed(revision: number, change?: Keyed): void {
    this.#isNothingDue = false;
    const block = this.#blocks[this.#blockOf(revision)];
    if (block === undefined) return;
    if (block.probes === "none") block.probes = "needed";
    block.dead = Math.min(block.bytes, block.dead + this.#probes.remove(revision, change));
  }

  /** Returns a block whose dead size is unknown until `probe` has seen its live changes, or null. */
  unprobed(): MergeRange | null {
    const at = this.#blocks.findIndex(({ probes }) => probes === "needed");
    return at < 0 ? null : this.#rangeOf(at, at + 1);
  }

  /** Counts the block that begins at `from` as dead, except for the changes that the returned function is given. */
  probe(from: number): (revision: number, bytes: number, change: Keyed) => void {
    const block = this.#blocks[this.#blockOf(from)] as Block;
    block.probes = "set";
    block.dead = block.bytes;
    this.#isNothingDue = false;
    return (revision, bytes, change) => {
      block.dead = Math.max(0, block.dead - this.#probes.add(revision, bytes, change));
    };
  }

  /** Returns the next range worth merging and counts that range as merged. Returns null if there is none. */
  takeDue(): MergeRange | null {
    if (this.#isNothingDue) return null;
    // The last block is still being filled, unless it is overfull. It then counts, as no further block may ever come.
    const isLastFull = (this.#blocks.at(-1)?.bytes ?? 0) > this.#blockBytes;
    const fullBlocks = isLastFull ? this.#blocks.length : this.#blocks.length - 1;
    for (let begin = 0; begin < fullBlocks; begin++) {
      const end = this.#endOfDueMerge(begin, fullBlocks);
      if (end !== null) return this.#take(begin, end);
    }
    this.#isNothingDue = true;
    return null;
  }

  /**
   * A merge is due for consecutive blocks that are each at least half dead, and together have half a block of dead
   * bytes. Returns the end of such blocks that start at `begin`, or null.
   */
  #endOfDueMerge(begin: number, endMax: number): number | null {
    let end = begin;
    let bytes = 0;
    let dead = 0;
    for (; end < endMax && bytes < BLOCKS_PER_MERGE * this.#blockBytes; end++) {
      const block = this.#blocks[end] as Block;
      if (2 * block.dead < block.bytes) break;
      bytes += block.bytes;
      dead += block.dead;
    }
    return 2 * dead >= this.#blockBytes ? end : null;
  }

  #rangeOf(begin: number, end: number): MergeRange {
    const blocks = this.#blocks.slice(begin, end);
    return {
      from: (blocks[0] as Block).from,
      to: this.#blocks[end]?.from ?? this.#lastRevision + 1,
      bytes: blocks.reduce((sum, { bytes }) => sum + bytes, 0),
      deadBytes: blocks.reduce((sum, { dead }) => sum + dead, 0),
      records: blocks.reduce((sum, { records }) => sum + records, 0),
    };
  }

  /** Returns the range of the blocks [begin, end), and shrinks those blocks to what the merge will leave of them. */
  #take(begin: number, end: number): MergeRange {
    const range = this.#rangeOf(begin, end);
    for (const block of this.#blocks.slice(begin, end)) {
      block.records = Math.round(block.records * (1 - block.dead / Math.max(1, block.bytes)));
      block.bytes -= block.dead;
      block.dead = 0;
    }
    // The shrunken blocks are appended again, which joins the small ones.
    const laterBlocks = this.#blocks.splice(end);
    for (const block of this.#blocks.splice(begin)) this.#append(block);
    for (const block of laterBlocks) this.#blocks.push(block);
    return range;
  }

  /** Appends a block, or joins it to the last one if both are small. This keeps the number of blocks low. */
  #append(block: Block): void {
    const lastBlock = this.#blocks.at(-1);
    if (lastBlock?.probes !== block.probes || lastBlock.bytes + block.bytes > this.#blockBytes) {
      this.#blocks.push(block);
      return;
    }
    lastBlock.records += block.records;
    lastBlock.bytes += block.bytes;
    lastBlock.dead += block.dead;
  }

  /** Returns the index of the block that contains `revision`, or -1 if the revision precedes all blocks. */
  #blockOf(revision: number): number {
    return partitionPoint(this.#blocks.length, (at) => (this.#blocks[at]?.from ?? 0) <= revision) - 1;
  }
}

/** Extrapolates the statistics of a block of `bytes` from a sample. */
function blockFromSample(
  from: number,
  bytes: number,
  { bytes: liveBytes, changes, diskBytes }: HistorySample,
): Block {
  const records = Math.ceil(changes === 0 ? bytes / CHANGE_BYTES : (bytes * changes) / liveBytes);
  const liveShare = liveBytes >= diskBytes ? 1 : liveBytes / diskBytes;
  return { from, bytes, records, dead: Math.floor(bytes * (1 - liveShare)), probes: "none" };
}
