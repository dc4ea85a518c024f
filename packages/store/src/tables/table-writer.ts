import { crc32 } from "raft-ts/internal/crc";
import { tunable, writeVarint } from "@raftkv/base";
import type { FileSystem, WritableFile } from "../disk/file-system.js";
import { briefPause } from "../bytes/brief-pause.js";
import { BloomFilter } from "./bloom-filter.js";
import { copyBytes, withCapacity } from "./entries.js";
import type { EntryOffsets, EntrySource } from "./entries.js";
import { crcInTurns } from "./in-turns.js";
import { hashKey, sharedBytes } from "./key-order.js";
import { BLOCK_BYTES, CRC_BYTES, encodeFooter } from "./table-format.js";

/** Blocks are buffered until they reach this size, and then written together. */
const WRITE_BYTES = tunable(128 * 1024, [256]);
/** An index entry begins with two varints: the lengths of its separator and of its block. */
const NUMBERS_BYTES_MAX = 10;
const BYTES_PER_INDEX_BYTE = 16;
const BLOCK_BYTES_MAX = 256 * 1024;
/** Writing this many entries blocks the event loop for about a quarter of a millisecond (C5). */
const ENTRIES_PER_TURN = 512;

/** The statistics that the manifest stores for a table. */
export interface TableSize {
  readonly bytes: number;
  readonly entries: number;
  /** The number of removal entries. Tables written by earlier releases do not record it. */
  readonly removals?: number;
}

/**
 * Writes a table: blocks of entries, an index of the blocks, a Bloom filter and a footer. Entries must be added in
 * ascending key order, without duplicate keys. They collect in `#out`, which holds complete blocks and then the current
 * one.
 */
export class TableWriter {
  readonly #file: WritableFile;
  readonly #filter: BloomFilter;
  #out: Buffer = Buffer.allocUnsafeSlow(WRITE_BYTES + 2 * BLOCK_BYTES);
  #outUsed = 0;
  #fileBytes = 0;
  /** The offset of the current block in `#out`. */
  #blockFrom = 0;
  #blockBytesMax = BLOCK_BYTES;
  /**
   * The current block's key in the index, called its separator. It is the shortest prefix of the block's first key that
   * sorts after every key of the previous block.
   */
  #separator: Buffer = Buffer.alloc(0);
  /** The last key's offsets in `#out`. `writeOut` does not adjust them, since the bytes remain at their old place. */
  #lastKeyFrom = 0;
  #lastKeyTo = 0;
  #index: Buffer = Buffer.alloc(0);
  #indexUsed = 0;
  #blocks = 0;
  #entries = 0;
  #removals = 0;
  #isClosed = false;

  private constructor(file: WritableFile, entriesMax: number) {
    this.#file = file;
    this.#filter = BloomFilter.for(entriesMax);
  }

  /** Creates the file, overwriting any leftover from a crash. `entriesMax` sizes the Bloom filter. */
  static async create(fileSystem: FileSystem, path: string, entriesMax: number): Promise<TableWriter> {
    return new TableWriter(await fileSystem.createFile(path), entriesMax);
  }

  /** True if the caller should await `writeOut`. */
  get isFull(): boolean {
    return this.#blockFrom >= WRITE_BYTES;
  }

  add(bytes: Buffer, from: number, offsets: EntryOffsets): void {
    const length = offsets.to - from;
    if (this.#shouldEndBlockBefore(bytes, offsets)) this.#endBlock();
    if (this.#blockBytes === 0) this.#beginBlock(bytes, offsets);
    const out = withCapacity(this.#out, this.#outUsed, length + CRC_BYTES);
    this.#out = out;
    copyBytes(bytes, from, offsets.to, out, this.#outUsed);
    this.#lastKeyFrom = this.#outUsed + offsets.keyFrom - from;
    this.#lastKeyTo = this.#outUsed + offsets.keyTo - from;
    this.#outUsed += length;
    this.#entries += 1;
    if (offsets.isRemoval) this.#removals += 1;
    this.#filter.add(hashKey(bytes, offsets.keyFrom, offsets.keyTo));
    if (this.#blockBytes >= this.#blockBytesMax) this.#endBlock();
  }

  get #blockBytes(): number {
    return this.#outUsed - this.#blockFrom;
  }

  /**
   * A block normally ends at BLOCK_BYTES, but may be larger if its separator is long (see `#beginBlock`). Such a block
   * ends early at a key that makes a short separator for the next block: under 1/16 of the current block's size.
   */
  #shouldEndBlockBefore(bytes: Buffer, offsets: EntryOffsets): boolean {
    if (this.#blockBytes < BLOCK_BYTES) return false;
    return BYTES_PER_INDEX_BYTE * this.#separatorLength(bytes, offsets) < this.#blockBytes;
  }

  /** Writes the complete blocks to the file, and moves any unfinished block to the start of `#out`. */
  async writeOut(): Promise<void> {
    const completeBlocks = this.#out.subarray(0, this.#blockFrom);
    await this.#file.write(completeBlocks);
    this.#fileBytes += this.#blockFrom;
    this.#out.copyWithin(0, this.#blockFrom, this.#outUsed);
    this.#outUsed -= this.#blockFrom;
    this.#blockFrom = 0;
  }

  /** Finishes, syncs and closes the file. The caller must sync the directory. */
  async finish(): Promise<TableSize> {
    if (this.#blockBytes > 0) this.#endBlock();
    await this.writeOut();
    const index = this.#index.subarray(0, this.#indexUsed);
    const { bytes: filter } = await this.#filter.folded(this.#entries);
    const footer = encodeFooter({
      entries: this.#entries,
      indexAt: this.#fileBytes,
      indexBytes: index.length,
      blocks: this.#blocks,
      filterBytes: filter.length,
      indexCrc: await crcInTurns(index),
      filterCrc: await crcInTurns(filter),
    });
    for (const part of [index, filter, footer]) await this.#file.write(part);
    await this.#file.sync();
    await this.close();
    return {
      bytes: this.#fileBytes + index.length + filter.length + footer.length,
      entries: this.#entries,
      removals: this.#removals,
    };
  }

  /** Closes the file, which is not a valid table unless `finish` was called. */
  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    await this.#file.close();
  }

  /**
   * Computes the separator for a new block. This needs the previous block's last key, which is still in `#out`. Call
   * this method before copying the new block's first entry, because the copy may overwrite that key.
   */
  #beginBlock(bytes: Buffer, offsets: EntryOffsets): void {
    const separatorTo = offsets.keyFrom + this.#separatorLength(bytes, offsets);
    this.#separator = Buffer.from(bytes.subarray(offsets.keyFrom, separatorTo));
    // The index holds every separator and stays in memory. Long separators would make it large, so a block with a long
    // separator may grow to 16 times the separator's length.
    this.#blockBytesMax = Math.max(
      BLOCK_BYTES,
      Math.min(BYTES_PER_INDEX_BYTE * this.#separator.length, BLOCK_BYTES_MAX),
    );
  }

  #separatorLength(bytes: Buffer, { keyFrom, keyTo }: EntryOffsets): number {
    const shared = sharedBytes(this.#out, this.#lastKeyFrom, this.#lastKeyTo, bytes, keyFrom, keyTo);
    return Math.min(keyTo - keyFrom, shared + 1);
  }

  #endBlock(): void {
    const out = withCapacity(this.#out, this.#outUsed, CRC_BYTES);
    this.#out = out;
    out.writeUInt32LE(crc32(out.subarray(this.#blockFrom, this.#outUsed)), this.#outUsed);
    this.#outUsed += CRC_BYTES;
    this.#addBlockToIndex();
    this.#blockFrom = this.#outUsed;
  }

  #addBlockToIndex(): void {
    const keyBytes = this.#separator.length;
    const index = withCapacity(this.#index, this.#indexUsed, NUMBERS_BYTES_MAX + keyBytes);
    this.#index = index;
    let at = writeVarint(index, this.#indexUsed, keyBytes);
    at = writeVarint(index, at, this.#blockBytes);
    this.#separator.copy(index, at);
    this.#indexUsed = at + keyBytes;
    this.#blocks += 1;
  }
}

/** Writes all entries of `source` as a synced table. The caller must sync the directory. */
export async function writeTable(
  fileSystem: FileSystem,
  path: string,
  source: EntrySource,
  betweenTurns: () => Promise<void> = briefPause,
): Promise<TableSize> {
  const writer = await TableWriter.create(fileSystem, path, source.countMax);
  try {
    for (let entries = 1; source.next(); entries++) {
      writer.add(source.bytes, source.from, source.offsets);
      if (writer.isFull) await writer.writeOut();
      if (entries % ENTRIES_PER_TURN === 0) await betweenTurns();
    }
    return await writer.finish();
  } finally {
    await writer.close();
  }
}
