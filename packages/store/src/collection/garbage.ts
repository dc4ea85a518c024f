import type { HistoryLook } from "./history-look.js";

/** Changes that are counted together fill so many tables. */
const TABLES_PER_BLOCK = 4;
/** What one call merges, at most: a checkpoint and a store that closes wait for it. */
const BLOCKS_PER_MERGE = 2;
/** Of a change, where all are removed and nobody can tell how large they were. */
const CHANGE_BYTES = 256;

/** Changes behind one another, from a revision up to where the next block begins. */
interface Block {
  readonly from: number;
  /** Removed or not. */
  records: number;
  bytes: number;
  /** How many of the records are removed, and still in a table. */
  dead: number;
}

/** Every revision in [from, to), and what its changes take on the disk. */
export interface Revisions {
  readonly from: number;
  readonly to: number;
  readonly bytes: number;
  /** Removed or not. */
  readonly records: number;
}

/** How the history is looked at that was there at the opening. */
export interface HistoryLooks {
  /** What the changes of revisions in [from, to) take on the disk, removed or not. */
  readonly sizeOf: (from: number, to: number) => Promise<number>;
  readonly look: (from: number, to: number) => Promise<HistoryLook>;
}

/**
 * Which part of the history is mostly removed, and takes its room all the same.
 *
 * To remove a record LevelDB writes another one, and both go when a compaction brings them together. Changes ascend, so nothing
 * makes LevelDB merge the tables of old ones: with 8,000 puts a second over 100,000 keys, and what is older than five minutes collected every minute,
 * 13 minutes of history out of 13 were still on the disk. So the collector has them merged itself, where at least half is
 * of no use: so a merge writes about as much as it frees at most.
 *
 * What was there at the opening is found by its size, and how much of that is removed by a look at it, see `survey`.
 */
export class Garbage {
  readonly #blockBytes: number;
  /** Ascending. The last one is not full. */
  readonly #blocks: Block[] = [];
  /** All that came by. */
  #records = 0;
  /** Of how many revisions, and the last one. */
  #revisions = 0;
  #last = 0;
  /** Nothing is due, and nothing came by or went since that was found. */
  #isLookedThrough = false;

  constructor({ tableBytes }: { readonly tableBytes: number }) {
    this.#blockBytes = TABLES_PER_BLOCK * Math.max(tableBytes, 1);
  }

  /**
   * What earlier lives collected, revisions from 1 to before `to`. They may have ended before all that they removed was merged, and nobody
   * else would give back its room. To be called once, before anything else.
   */
  async survey(to: number, { look, sizeOf }: HistoryLooks): Promise<void> {
    if (to <= 1) return;
    const open = [{ from: 1, to, bytes: await sizeOf(1, to) }];
    for (let piece = open.pop(); piece !== undefined; piece = open.pop()) {
      const { from, to: end, bytes } = piece;
      const middle = from + Math.floor((end - from) / 2);
      if (bytes <= this.#blockBytes || middle === from) {
        if (bytes > 0) this.#put(this.#blocks.length, surveyed(from, bytes, await look(from, end)));
        continue;
      }
      open.push({ from: middle, to: end, bytes: await sizeOf(middle, end) });
      open.push({ from, to: middle, bytes: await sizeOf(from, middle) });
    }
    this.#isLookedThrough = false;
  }

  /** The collector has come to a change. In the order of revisions. */
  passed(revision: number, bytes: number): void {
    this.#isLookedThrough = false;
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

  /** Of what came by, 1 when there was nothing. */
  get recordsPerRevision(): number {
    return this.#revisions === 0 ? 1 : this.#records / this.#revisions;
  }

  /** A change of that revision goes. */
  removed(revision: number): void {
    this.#isLookedThrough = false;
    const block = this.#blocks[this.#blockOf(revision)];
    if (block !== undefined && block.dead < block.records) block.dead += 1;
  }

  /** What is to be merged next, and counts as merged from here on; null: nothing is worth it. Asked for at the end of each read, however large the history is. */
  takeDue(): Revisions | null {
    if (this.#isLookedThrough) return null;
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
    this.#isLookedThrough = true;
    return null;
  }

  #take(begin: number, end: number): Revisions {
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
    // Little is left of most: together they are a block again.
    this.#put(begin, rest);
    return { from, to, bytes, records };
  }

  /** Puts a block behind those before `at`: it goes into the last of them where there is room. */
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

  /** The place of the last block that begins at the revision or before; -1: it is older than all of them. */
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

/** Taken for as large as the others of the block. */
function deadBytes({ bytes, dead, records }: Block): number {
  return records === 0 ? 0 : (bytes * dead) / records;
}

/** What takes so many bytes on the disk, as far as a look at it tells. */
function surveyed(from: number, bytes: number, { bytes: found, changes, diskBytes }: HistoryLook): Block {
  const records = Math.ceil(changes === 0 ? bytes / CHANGE_BYTES : (bytes * changes) / found);
  const part = found >= diskBytes ? 1 : found / diskBytes;
  return { from, bytes, records, dead: Math.floor(records * (1 - part)) };
}
