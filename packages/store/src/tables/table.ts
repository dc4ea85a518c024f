import { StoreCorruptError, isError } from "../bytes/errors.js";
import type { FileSystem, ReadableFile } from "../disk/file-system.js";
import { BloomFilter } from "./bloom-filter.js";
import { EntryOffsets } from "./entries.js";
import { crcInTurns, inTurns } from "./in-turns.js";
import { compareKeys } from "./key-order.js";
import { CRC_BYTES, FOOTER_BYTES, checkBlock, decodeFooter, hex } from "./table-format.js";
import type { Footer } from "./table-format.js";
import type { TableSize } from "./table-writer.js";

const SCRATCH_BYTES = 16 * 1024;
const OFFSETS = new EntryOffsets();
/** Decoding the index entries of this many blocks takes about 1 ms of one event-loop turn (C5). */
const BLOCKS_PER_TURN = 4_096;

/** Caches the most recently read block for consecutive lookups in one table. */
export class BlockScratch {
  readonly #bytes = Buffer.allocUnsafeSlow(SCRATCH_BYTES);
  #block: Buffer = this.#bytes;
  #number = -1;

  /** Must be called before switching to another table. */
  forget(): void {
    this.#number = -1;
  }

  get(number: number): Buffer | null {
    return number === this.#number ? this.#block : null;
  }

  /** Returns the buffer into which the caller must read block `number`. `get` then returns that buffer. */
  take(number: number, length: number): Buffer {
    this.#number = number;
    this.#block = length <= SCRATCH_BYTES ? this.#bytes.subarray(0, length) : Buffer.allocUnsafeSlow(length);
    return this.#block;
  }
}

const SCRATCH = new BlockScratch();

/** An immutable table file. Its index and Bloom filter are in memory. Its blocks are cached only by the OS. */
export class Table {
  readonly number: number;
  readonly size: TableSize;
  readonly path: string;
  readonly #file: ReadableFile;
  /**
   * The index keys of all blocks, concatenated. A block's index key is a prefix of its first key. `#firstKeyEnds` holds
   * the offset at which each index key ends.
   */
  readonly #firstKeys: Buffer;
  readonly #firstKeyEnds: Uint32Array;
  /** The file offset of each block, followed by the end offset of the last block. */
  readonly #blockStarts: Float64Array;
  readonly #filter: BloomFilter;
  #references = 1;

  private constructor(number: number, size: TableSize, path: string, file: ReadableFile, parts: TableParts) {
    this.number = number;
    this.size = size;
    this.path = path;
    this.#file = file;
    this.#firstKeys = parts.firstKeys;
    this.#firstKeyEnds = parts.firstKeyEnds;
    this.#blockStarts = parts.blockStarts;
    this.#filter = parts.filter;
  }

  /** Opens the table with a reference count of 1. @throws {StoreCorruptError} it is missing or corrupt. */
  static async open(
    fileSystem: FileSystem,
    path: string,
    { number, ...size }: TableSize & { readonly number: number },
  ): Promise<Table> {
    const file = await openTable(fileSystem, path);
    try {
      return new Table(number, size, path, file, await readParts(file, path, size));
    } catch (error) {
      await file.close();
      throw error;
    }
  }

  get blocks(): number {
    return this.#firstKeyEnds.length;
  }

  /** Returns the block that could contain `key`, or -1 if the key sorts before the table. */
  blockOf(key: Buffer): number {
    let low = 0;
    let high = this.blocks;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const from = middle === 0 ? 0 : (this.#firstKeyEnds[middle - 1] ?? 0);
      const to = this.#firstKeyEnds[middle] ?? 0;
      if (compareKeys(this.#firstKeys, from, to, key, 0, key.length) <= 0) low = middle + 1;
      else high = middle;
    }
    return low - 1;
  }

  /**
   * Returns the index key that bounds the first whole block after `key`, which is that of the block after next. Returns
   * null if there is no such block.
   */
  blockEndAfter(key: Buffer): Buffer | null {
    const block = this.blockOf(key) + 2;
    if (block >= this.blocks) return null;
    return this.#firstKeys.subarray(this.#firstKeyEnds[block - 1], this.#firstKeyEnds[block]);
  }

  /** Returns a block's file offset. `blockStart(this.blocks)` is the end of the last block. */
  blockStart(block: number): number {
    return this.#blockStarts[block] ?? 0;
  }

  /** Fills `target` with the file's bytes at `position`, without verifying them. */
  read(target: Buffer, position: number): Promise<void> {
    return this.#file.read(target, position);
  }

  /** Reads the blocks [from, to) without verifying them. With `mayBlock`, it spares the way through the thread pool. */
  async readBlocks(from: number, to: number, mayBlock = false): Promise<Buffer> {
    const start = this.blockStart(from);
    const bytes = Buffer.allocUnsafeSlow(this.blockStart(to) - start);
    if (mayBlock) this.#file.readSync(bytes, start);
    else await this.#file.read(bytes, start);
    return bytes;
  }

  /**
   * Returns a copy of the key's value, null for a removal, or undefined if the table has no entry for it. `hash` is the
   * key's `hashKey`. `scratch` must not hold a block of another table.
   */
  get(key: Buffer, hash: number, scratch: BlockScratch | null = null): Buffer | null | undefined {
    if (!this.#filter.mayHave(hash)) return undefined;
    const number = this.blockOf(key);
    if (number < 0) return undefined;
    const block = scratch?.get(number) ?? this.#readBlock(number, scratch ?? SCRATCH);
    const end = block.length - CRC_BYTES;
    for (let at = 0; at < end; at = OFFSETS.to) {
      if (!OFFSETS.read(block, at, end))
        throw new StoreCorruptError(this.path, "whole entries", `block ${number}`);
      const order = compareKeys(block, OFFSETS.keyFrom, OFFSETS.keyTo, key, 0, key.length);
      if (order > 0) return undefined;
      if (order === 0)
        return OFFSETS.isRemoval ? null : Buffer.from(block.subarray(OFFSETS.keyTo, OFFSETS.to));
    }
    return undefined;
  }

  #readBlock(number: number, scratch: BlockScratch): Buffer {
    const start = this.blockStart(number);
    const block = scratch.take(number, this.blockStart(number + 1) - start);
    this.#file.readSync(block, start);
    checkBlock(block, start, this.path);
    return block;
  }

  /** Adds a reference. The file stays readable until `release`, even if it is deleted. */
  retain(): void {
    this.#references += 1;
  }

  async release(): Promise<void> {
    this.#references -= 1;
    if (this.#references === 0) await this.#file.close();
  }
}

async function openTable(fileSystem: FileSystem, path: string): Promise<ReadableFile> {
  try {
    return await fileSystem.openFile(path);
  } catch (cause) {
    if (!(isError(cause) && "code" in cause && cause.code === "ENOENT")) throw cause;
    throw new StoreCorruptError(path, "a table that the manifest names", "none", { cause });
  }
}

interface TableParts {
  readonly firstKeys: Buffer;
  readonly firstKeyEnds: Uint32Array;
  readonly blockStarts: Float64Array;
  readonly filter: BloomFilter;
}

async function readParts(file: ReadableFile, path: string, size: TableSize): Promise<TableParts> {
  if (file.bytes !== size.bytes || size.bytes < FOOTER_BYTES)
    throw new StoreCorruptError(path, `${size.bytes} bytes`, String(file.bytes));
  const footerBytes = Buffer.alloc(FOOTER_BYTES);
  await file.read(footerBytes, size.bytes - FOOTER_BYTES);
  const footer = decodeFooter(footerBytes, size.bytes, path);
  if (footer.entries !== size.entries)
    throw new StoreCorruptError(path, `${size.entries} entries`, String(footer.entries));
  const index = await readChecked(file, path, footer.indexAt, footer.indexBytes, footer.indexCrc);
  const filterAt = footer.indexAt + footer.indexBytes;
  const filter = await readChecked(file, path, filterAt, footer.filterBytes, footer.filterCrc);
  return { ...(await readIndex(index, footer, path)), filter: new BloomFilter(filter) };
}

async function readChecked(
  file: ReadableFile,
  path: string,
  at: number,
  length: number,
  crc: number,
): Promise<Buffer> {
  const bytes = Buffer.allocUnsafeSlow(length);
  await file.read(bytes, at);
  const found = await crcInTurns(bytes);
  if (found !== crc)
    throw new StoreCorruptError(path, `${length} bytes at ${at} with the checksum ${hex(crc)}`, hex(found));
  return bytes;
}

/** Decodes the index, overwriting `index`. Each entry holds a key length, a block length and the block's index key. */
async function readIndex(index: Buffer, footer: Footer, path: string): Promise<Omit<TableParts, "filter">> {
  const offsets = new EntryOffsets();
  const firstKeyEnds = new Uint32Array(footer.blocks);
  const blockStarts = new Float64Array(footer.blocks + 1);
  let at = 0;
  let keysEnd = 0;
  const read = (from: number, to: number): void => {
    for (let block = from; block < to; block++) {
      // An index entry starts with two varints like a table entry, so `EntryOffsets` can decode it. That class
      // subtracts 1 from the second varint, which is added back here.
      offsets.read(index, at, index.length);
      const blockBytes = offsets.to - offsets.keyTo + 1;
      index.copyWithin(keysEnd, offsets.keyFrom, offsets.keyTo);
      keysEnd += offsets.keyTo - offsets.keyFrom;
      at = offsets.keyTo;
      firstKeyEnds[block] = keysEnd;
      blockStarts[block + 1] = (blockStarts[block] ?? 0) + blockBytes;
    }
  };
  await inTurns(footer.blocks, read, BLOCKS_PER_TURN);
  if (at !== index.length || blockStarts[footer.blocks] !== footer.indexAt)
    throw new StoreCorruptError(path, "an index of all blocks", `${footer.blocks} blocks, ${at} bytes`);
  return { firstKeys: Buffer.from(index.subarray(0, keysEnd)), firstKeyEnds, blockStarts };
}
