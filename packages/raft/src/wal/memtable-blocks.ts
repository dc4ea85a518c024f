const BLOCK_BYTES_MAX = 512 * 1024;
/**
 * The number of blocks that the pool may keep beyond the memtable's size limit. They are needed because some blocks are
 * only partly used, and because entries cannot be evicted until they are synced.
 */
const EXTRA_BLOCKS = 4;
/** The memtable is divided into this many blocks, or more if they would exceed `BLOCK_BYTES_MAX`. */
const BLOCKS_MIN = 8;

export interface Block {
  readonly bytes: Buffer;
  used: number;
  /**
   * The number of runs (groups of consecutive entries) stored in the block. The caller of `copy` raises it for each new
   * run, and `release` lowers it.
   */
  runs: number;
}

/**
 * A pool of equally sized blocks that hold copies of the memtable's entries. An oversized entry gets its own block.
 *
 * The entries are copied so that their original buffers die young. V8 would move long-lived buffers to its old space,
 * and run a full garbage collection for every 64 MiB of them. Under load, that would happen every few seconds.
 *
 * Released blocks are overwritten, so references to them must not escape the memtable.
 */
export class MemtableBlocks {
  readonly #blockBytes: number;
  readonly #blocksMax: number;
  readonly #spares: Block[] = [];
  /** The number of standard-size blocks, including spares. */
  #blockCount = 0;
  #currentBlock: Block = { bytes: Buffer.alloc(0), used: 0, runs: 0 };

  /** `bytesMax` is the memtable's size limit. The pool keeps about that size, or half of it in spare blocks. */
  constructor(bytesMax: number) {
    this.#blockBytes = Math.min(Math.max(1, Math.ceil(bytesMax / BLOCKS_MIN)), BLOCK_BYTES_MAX);
    this.#blocksMax = Math.ceil(bytesMax / this.#blockBytes) + EXTRA_BLOCKS;
  }

  /** Ensures that the next `copy` can take at least `bytes`, and returns how many it can take. */
  ensureCapacity(bytes: number): number {
    const { bytes: memory, used } = this.#currentBlock;
    if (used + bytes > memory.length) this.#beginBlock(bytes);
    return this.#currentBlock.bytes.length - this.#currentBlock.used;
  }

  /** Appends source[from, to) to the current block and returns that block. The copy ends at `block.used`. */
  copy(source: Buffer, from: number, to: number): Block {
    const block = this.#currentBlock;
    source.copy(block.bytes, block.used, from, to);
    block.used += to - from;
    return block;
  }

  /** Releases one run. The block is reused once it holds no runs. */
  release(block: Block): void {
    block.runs -= 1;
    if (block.runs > 0) return;
    block.used = 0;
    if (block !== this.#currentBlock) this.#giveBack(block);
  }

  #beginBlock(bytes: number): void {
    const previousBlock = this.#currentBlock;
    if (bytes > this.#blockBytes)
      this.#currentBlock = { bytes: Buffer.allocUnsafeSlow(bytes), used: 0, runs: 0 };
    else this.#currentBlock = this.#spares.pop() ?? this.#allocate();
    if (previousBlock.runs === 0) this.#giveBack(previousBlock);
  }

  #allocate(): Block {
    this.#blockCount += 1;
    return { bytes: Buffer.allocUnsafeSlow(this.#blockBytes), used: 0, runs: 0 };
  }

  #giveBack(block: Block): void {
    if (block.bytes.length !== this.#blockBytes) return;
    // Large entries can leave half of each block empty, so a full memtable may need twice as many blocks.
    if (this.#blockCount <= this.#blocksMax || 2 * this.#spares.length < this.#blocksMax)
      this.#spares.push(block);
    else this.#blockCount -= 1;
  }
}
