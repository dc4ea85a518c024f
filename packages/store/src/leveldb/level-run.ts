import { join } from "node:path";
import { VarintReader } from "@raftkv/base";
import { FOOTER_BYTES, TRAILER_BYTES, UNCOMPRESSED, parseFooter, readHandle } from "./level-footer.js";
import type { BlockHandle } from "./level-footer.js";
import { nodeFileSystem } from "../disk/file-system.js";
import type { IteratorOptions } from "../disk/database.js";
import { compareKeys } from "../tables/key-order.js";
import { BlockEntry, entriesEnd } from "./level-block.js";
import { levelTableName } from "./level-manifest.js";
import type { LevelTable } from "./level-manifest.js";
import { readAt } from "./level-tables.js";

/** A run's first read has about this size, and is synchronous like a get, because a short range needs no other. */
const FIRST_READ_BYTES = 40 * 1024;
/** Each cursor keeps two reads in memory, so a larger block is rejected and left to LevelDB's iterator. */
const READ_BYTES_MAX = 4 * 1024 * 1024;

/**
 * A cursor over a *run*: LevelDB table files that do not overlap. It parses the files itself, and throws at anything
 * that it does not expect, such as a compressed block.
 */
export class LevelRun {
  readonly entry = new BlockEntry();
  /** The block of `entry`. Its memory is never reused. */
  block: Buffer = Buffer.alloc(0);
  readonly #reads: AsyncGenerator<Buffer[], void, void>;
  /** The next read, which runs while the current blocks are parsed. */
  #readAhead: Promise<IteratorResult<Buffer[], void>> | null = null;
  #nextBlocks: Buffer[] = [];
  #loads = 0;
  #nextEntryAt = 0;
  #entriesEnd = 0;

  /** Starts at the block that has `gte`. A read takes about `highWaterMarkBytes`. */
  constructor(location: string, tables: readonly LevelTable[], options: IteratorOptions) {
    this.#reads = blocksOf(location, tables, options);
  }

  /** Moves to the next entry. If it returns false, the caller must await `load` instead. */
  advance(): boolean {
    if (this.#nextEntryAt === this.#entriesEnd) {
      const block = this.#nextBlocks.shift();
      if (block === undefined) return false;
      this.block = block;
      this.#nextEntryAt = 0;
      this.#entriesEnd = entriesEnd(block);
    }
    this.entry.read(this.block, this.#nextEntryAt);
    this.#nextEntryAt = this.entry.valueTo;
    if (this.#nextEntryAt > this.#entriesEnd) throw new RangeError("an entry ends after its block");
    return true;
  }

  /** Reads on and moves to the next entry. Returns false at the end of the run. */
  async load(): Promise<boolean> {
    this.#nextBlocks = (await (this.#readAhead ?? this.#reads.next())).value ?? [];
    this.#loads += 1;
    // Only a long range is read ahead.
    this.#readAhead = this.#loads > 2 ? this.#reads.next() : null;
    // A failure is ignored here, because the next call reports it.
    this.#readAhead?.catch(() => undefined);
    return this.advance();
  }
}

type Read = (from: number, to: number) => Buffer | Promise<Buffer>;

/** Yields the data blocks of the tables, as many at a time as one read brings. */
async function* blocksOf(
  location: string,
  tables: readonly LevelTable[],
  { gte, highWaterMarkBytes }: IteratorOptions,
): AsyncGenerator<Buffer[], void, void> {
  let isFirst = true;
  for (const table of tables) {
    const path = join(location, levelTableName(table.number));
    const read: Read = (from, to) => {
      if (to - from > READ_BYTES_MAX) throw new RangeError("the block is too large");
      const bytes = Buffer.allocUnsafeSlow(to - from);
      const isRead =
        isFirst && bytes.length <= FIRST_READ_BYTES && readAt(path, from, bytes).length === to - from;
      return isRead ? bytes : readInto(bytes, path, from);
    };
    const handles = await readIndex(read, table.bytes, gte);
    // The blocks [first, next) are read once block `next` would exceed the read's size, or there is no such block.
    for (let first = 0, next = 1; first < handles.length; next += 1) {
      const bytes = (handles[next]?.to ?? Infinity) + TRAILER_BYTES - (handles[first]?.from ?? 0);
      if (bytes <= (isFirst ? FIRST_READ_BYTES : highWaterMarkBytes)) continue;
      yield await readBlocks(read, handles.slice(first, next));
      [first, isFirst] = [next, false];
    }
  }
}

/** Opens a file for one read and closes it again, so that a run needs no closing. */
async function readInto(bytes: Buffer, path: string, from: number): Promise<Buffer> {
  const file = await nodeFileSystem.openFile(path);
  try {
    await file.read(bytes, from);
    return bytes;
  } finally {
    await file.close();
  }
}

/** Lists the data blocks that may have keys from `gte` on. All blocks must follow each other from the first byte on. */
async function readIndex(read: Read, fileBytes: number, gte: Buffer): Promise<BlockHandle[]> {
  const indexHandle = parseFooter(await read(fileBytes - FOOTER_BYTES, fileBytes))?.index;
  if (indexHandle === undefined) throw new RangeError("a table without a footer");
  const [index] = (await readBlocks(read, [indexHandle])) as [Buffer];
  const reader = new VarintReader();
  const entry = new BlockEntry();
  const end = entriesEnd(index);
  const handles: BlockHandle[] = [];
  for (let at = 0, from = 0; at !== end; at = entry.valueTo) {
    entry.read(index, at);
    reader.open(index, entry.valueFrom);
    const handle = readHandle(reader);
    if (handle.from !== from) throw new RangeError("a gap between two blocks");
    from = handle.to + TRAILER_BYTES;
    // No key of a block is above its key in the index.
    if (handles.length > 0 || compareKeys(entry.key, 0, entry.keyBytes, gte, 0, gte.length) >= 0)
      handles.push(handle);
  }
  return handles;
}

async function readBlocks(read: Read, handles: readonly BlockHandle[]): Promise<Buffer[]> {
  const start = handles[0]?.from ?? 0;
  const bytes = await read(start, (handles.at(-1)?.to ?? 0) + TRAILER_BYTES);
  return handles.map(({ from, to }) => {
    if (bytes[to - start] !== UNCOMPRESSED) throw new RangeError("the block is compressed");
    return bytes.subarray(from - start, to - start);
  });
}
