import { closeSync, openSync } from "node:fs";
import { VarintReader } from "@raftkv/base";
import { clearTimeout, setTimeout, type Timer } from "@raftkv/base/timers";
import { Scratch } from "../bytes/scratch.js";
import { FOOTER_BYTES, UNCOMPRESSED, parseFooter } from "./level-footer.js";
import { levelTableName } from "./level-manifest.js";
import type { LevelTable } from "./level-manifest.js";
import { BlockEntry } from "./level-block.js";
import { overlapping, readAt } from "./level-tables.js";
import type { Runs } from "./level-tables.js";
import { uncompressed } from "./snappy.js";

/** Opening a file costs as much as reading a block. A file stays open only briefly, as it may have been deleted. */
const OPEN_MS = 1_000;

/**
 * Reads single records from LevelDB's table files, without LevelDB. `LevelUpkeep` needs this to answer reads while it
 * reopens LevelDB. `UnmappedReads` uses it for a large history, where a page fault in LevelDB's mapped files would read
 * far more than the one block that is needed.
 *
 * A "run" is a series of tables that do not overlap. Newer runs come first, so the first entry found for a key decides.
 */
export class TableReads {
  readonly #location: string;
  readonly #indexBytesMax: number;
  readonly #filesMax: number;
  readonly #entry = new BlockEntry();
  readonly #reader = new VarintReader();
  readonly #scratch = new Scratch();
  /** The cached index blocks, by table number. The one that was read first is evicted first. */
  readonly #indexes = new Map<number, Buffer>();
  #indexBytes = 0;
  /** The open files, by table number. */
  readonly #files = new Map<number, number>();
  #closing: Timer | null = null;
  /** The block read last is kept, because `getChange` may try two nearby keys, which are usually in one block. */
  #lastBlock: { readonly table: LevelTable; readonly at: number; readonly block: Buffer } | null = null;

  constructor(location: string, indexBytesMax: number, filesMax = 0) {
    this.#filesMax = filesMax;
    this.#location = location;
    this.#indexBytesMax = indexBytesMax;
  }

  /** Looks a key up as LevelDB would have done when the tables were listed. @throws if a table cannot be read. */
  get(runs: Runs, key: Buffer): Buffer | undefined {
    for (const run of runs) {
      const [table] = overlapping(run, { smallest: key, largest: key });
      const block = table === undefined ? null : this.#blockOf(table, key);
      if (block === null || this.#entry.seek(block, key) !== 0) continue;
      const { isValue, valueFrom, valueTo } = this.#entry;
      return isValue ? Buffer.from(block.subarray(valueFrom, valueTo)) : undefined;
    }
    return undefined;
  }

  /** Returns the block that may have the key. `seek` gives 0 for a match, and less if all entries precede the key. */
  #blockOf(table: LevelTable, key: Buffer): Buffer | null {
    const index = this.#indexes.get(table.number) ?? this.#readIndex(table);
    if (this.#entry.seek(index, key) < 0) return null;
    this.#reader.open(index, this.#entry.valueFrom);
    const at = this.#reader.next();
    if (this.#lastBlock?.table === table && this.#lastBlock.at === at) return this.#lastBlock.block;
    const block = this.#readBlock(table, at, this.#reader.next());
    this.#lastBlock = { table, at, block };
    return block;
  }

  #readIndex(table: LevelTable): Buffer {
    const footer = parseFooter(this.#read(table, table.bytes - FOOTER_BYTES, FOOTER_BYTES));
    if (footer === null) throw new RangeError("a table without a footer");
    const { from, to } = footer.index;
    const scratchBlock = this.#readBlock(table, from, to - from);
    // The cache needs a copy, because the next read overwrites the scratch buffer.
    const index = Buffer.allocUnsafeSlow(scratchBlock.length).fill(scratchBlock);
    this.#indexes.set(table.number, index);
    this.#indexBytes += index.length;
    for (const [number, { length }] of this.#indexes) {
      if (this.#indexBytes <= this.#indexBytesMax) break;
      this.#indexes.delete(number);
      this.#indexBytes -= length;
    }
    return index;
  }

  #readBlock(table: LevelTable, at: number, length: number): Buffer {
    // The byte after a block gives its compression.
    const bytes = this.#read(table, at, length + 1);
    const block = bytes.subarray(0, length);
    return bytes[length] === UNCOMPRESSED ? block : uncompressed(block);
  }

  #read(table: LevelTable, at: number, length: number): Buffer {
    if (at + length > table.bytes) throw new RangeError("the block is not in its table");
    // The cached block may be a view of the scratch buffer, which is about to be overwritten.
    this.#lastBlock = null;
    const path = `${this.#location}/${levelTableName(table.number)}`;
    const bytes = readAt(path, at, this.#scratch.take(length), this.#fileOf(table, path));
    if (bytes.length < length) throw new RangeError("the table ends too early");
    return bytes;
  }

  #fileOf({ number }: LevelTable, path: string): number | undefined {
    if (!this.#files.has(number) && this.#files.size < this.#filesMax)
      this.#files.set(number, openSync(path, "r"));
    if (this.#files.size > 0) this.#closing ??= setTimeout(() => this.close(), OPEN_MS).unref();
    return this.#files.get(number);
  }

  /** Closes the files. A later read opens them again. */
  close(): void {
    if (this.#closing !== null) clearTimeout(this.#closing);
    this.#closing = null;
    for (const file of this.#files.values()) closeSync(file);
    this.#files.clear();
  }
}
