import type { HistorySample } from "./history-sample.js";

/** The size of a `Block`, in LevelDB tables. */
const TABLES_PER_BLOCK = 4;
/** Limits the size of one merge, because checkpoints and `close` have to wait for it. */
const BLOCKS_PER_MERGE = 2;
/** The assumed size of a change when a sample finds no live changes to measure. */
const CHANGE_BYTES = 256;

/** Statistics for the changes from revision `from` up to the start of the next block. */
interface Block {
  readonly from: number;
  records: number;
  bytes: number;
  /** The number of records that were removed but still occupy space in a LevelDB table. */
  dead: number;
}

/** The revisions in [from, to), with the disk size of their changes. */
export interface MergeRange {
  readonly from: number;
  readonly to: number;
  readonly bytes: number;
  readonly records: number;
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
 * range that is at least half dead. Such a merge frees at least as much as it writes.
 */
export class Garbage {
  readonly #blockBytes: number;
  /** The blocks in revision order. The last block is still being filled. */
  readonly #blocks: Block[] = [];
  /** The number of changes that the collector has scanned, and the number of distinct revisions among them. */
  #records = 0;
  #revisions = 0;
  #last = 0;
  /**
   * True if `takeDue` found nothing and no block has changed since. `takeDue` runs after every read of the store, so
   * this flag saves it from searching the blocks each time.
   */
  #isNothingDue = false;

  constructor({ tableBytes }: { readonly tableBytes: number }) {
    this.#blockBytes = TABLES_PER_BLOCK * Math.max(tableBytes, 1);
  }

  /**
   * Builds blocks for the revisions [1, to), which were collected before the store was opened. Their removed records
   * may still use disk space if the previous process exited before merging. Call this once, before any other method.
   */
  async survey(to: number, { sample, sizeOf }: HistorySampler): Promise<void> {
    if (to <= 1) return;
    const open = [{ from: 1, to, bytes: await sizeOf(1, to) }];
    for (let piece = open.pop(); piece !== undefined; piece = open.pop()) {
      const { from, to: end, bytes } = piece;
      const middle = from + Math.floor((end - from) / 2);
      if (bytes <= this.#blockBytes || middle === from) {
        if (bytes > 0) this.#put(this.#blocks.length, surveyed(from, bytes, await sample(from, end)));
        continue;
      }
      open.push({ from: middle, to: end, bytes: await sizeOf(middle, end) });
      open.push({ from, to: middle, bytes: await sizeOf(from, middle) });
    }
    this.#isNothingDue = false;
  }

  /** Counts a change that the collector scanned. Calls must be in revision order. */
  passed(revision: number, bytes: number): void {
    this.#isNothingDue = false;
    let block = this.#blocks.at(-1);
    if (block === undefined || block.bytes >= this.#blockBytes) {
      block = { from: revision, records: 0, bytes: 0, dead: 0 };
      this.#blocks.push(block);
    }
    block.records += 1;
    block.bytes += bytes;
    this.#records += 1;
    if (revision === this.#last) return;
    this.#last = revision;
    this.#revisions += 1;
  }

  get recordsPerRevision(): number {
    return this.#revisions === 0 ? 1 : this.#records / this.#revisions;
  }

  removed(revision: number): void {
    this.#isNothingDue = false;
    const block = this.#blocks[this.#blockOf(revision)];
    if (block !== undefined && block.dead < block.records) block.dead += 1;
  }

  /** Returns the next range worth merging and counts that range as merged. Returns null if there is none. */
  takeDue(): MergeRange | null {
    if (this.#isNothingDue) return null;
    const blocks = this.#blocks;
    const full = blocks.length - 1;
    for (let begin = 0; begin < full; begin++) {
      let [end, bytes, dead] = [begin, 0, 0];
      for (; end < full && bytes < BLOCKS_PER_MERGE * this.#blockBytes; end++) {
        const block = blocks[end] as Block;
        if (2 * block.dead < block.records) break;
        bytes += block.bytes;
        dead += deadBytes(block);
      }
      if (2 * dead >= this.#blockBytes) return this.#take(begin, end);
    }
    this.#isNothingDue = true;
    return null;
  }

  #take(begin: number, end: number): MergeRange {
    const merged = this.#blocks.slice(begin, end);
    const { from } = merged[0] as Block;
    const { from: to } = this.#blocks[end] as Block;
    const rest: Block = { from, records: 0, bytes: 0, dead: 0 };
    let [records, bytes] = [0, 0];
    for (const block of merged) {
      records += block.records;
      bytes += block.bytes;
      rest.records += block.records - block.dead;
      rest.bytes += block.bytes - deadBytes(block);
    }
    this.#blocks.splice(begin, end - begin);
    // At least half of the merged records were dead, so the live records fit in a single block.
    this.#put(begin, rest);
    return { from, to, bytes, records };
  }

  #put(at: number, block: Block): void {
    const before = this.#blocks[at - 1];
    if (before === undefined || before.bytes + block.bytes > this.#blockBytes) {
      this.#blocks.splice(at, 0, block);
      return;
    }
    before.records += block.records;
    before.bytes += block.bytes;
    before.dead += block.dead;
  }

  /** Returns the index of the block that contains `revision`, or -1 if the revision precedes all blocks. */
  #blockOf(revision: number): number {
    let low = 0;
    let high = this.#blocks.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#blocks[middle]?.from ?? 0) <= revision) low = middle + 1;
      else high = middle;
    }
    return low - 1;
  }
}

function deadBytes({ bytes, dead, records }: Block): number {
  return records === 0 ? 0 : (bytes * dead) / records;
}

/** Extrapolates the statistics of a block of `bytes` from a sample. */
function surveyed(from: number, bytes: number, { bytes: found, changes, diskBytes }: HistorySample): Block {
  const records = Math.ceil(changes === 0 ? bytes / CHANGE_BYTES : (bytes * changes) / found);
  const part = found >= diskBytes ? 1 : found / diskBytes;
  return { from, bytes, records, dead: Math.floor(records * (1 - part)) };
}
