import { VarintReader } from "@raftkv/base";
import { FOOTER_BYTES, TRAILER_BYTES, UNCOMPRESSED, parseFooter, readHandle } from "./level-footer.js";
import type { BlockHandle } from "./level-footer.js";
import { nodeFileSystem } from "../disk/file-system.js";
import type { ReadableFile } from "../disk/file-system.js";
import { BlockEntry, entriesEnd } from "./level-block.js";

const READ_BYTES = 1024 * 1024;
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
  #nextEntryAt = 0;
  #entriesEnd = 0;

  /** @param paths the tables in key order. */
  constructor(paths: readonly string[]) {
    this.#reads = blocksOf(paths);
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
    this.#readAhead = this.#reads.next();
    // A failure is ignored here, because the next call reports it.
    this.#readAhead.catch(() => undefined);
    return this.advance();
  }
}

/** Yields the data blocks of the tables, as many at a time as one read brings. */
async function* blocksOf(paths: readonly string[]): AsyncGenerator<Buffer[], void, void> {
  for (const path of paths) {
    const handles = await withFile(path, readIndex);
    // The blocks [first, next) are read once block `next` would exceed READ_BYTES, or there is no such block.
    for (let first = 0, next = 1; first < handles.length; next += 1) {
      const bytes = (handles[next]?.to ?? Infinity) - (handles[first]?.from ?? 0);
      if (bytes <= READ_BYTES) continue;
      const handlesOfRead = handles.slice(first, next);
      yield await withFile(path, (file) => readBlocks(file, handlesOfRead));
      first = next;
    }
  }
}

/** Opens a file for one read and closes it again, so that a run needs no closing. */
async function withFile<Result>(
  path: string,
  read: (file: ReadableFile) => Promise<Result>,
): Promise<Result> {
  const file = await nodeFileSystem.openFile(path);
  try {
    return await read(file);
  } finally {
    await file.close();
  }
}

/** Lists a table's data blocks, which must follow each other from its first byte on. */
async function readIndex(file: ReadableFile): Promise<BlockHandle[]> {
  const footer = Buffer.alloc(FOOTER_BYTES);
  await file.read(footer, file.bytes - FOOTER_BYTES);
  const indexHandle = parseFooter(footer)?.index;
  if (indexHandle === undefined) throw new RangeError("a table without a footer");
  const [index] = (await readBlocks(file, [indexHandle])) as [Buffer];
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
    handles.push(handle);
  }
  return handles;
}

async function readBlocks(file: ReadableFile, handles: readonly BlockHandle[]): Promise<Buffer[]> {
  const start = handles[0]?.from ?? 0;
  const length = (handles.at(-1)?.to ?? 0) + TRAILER_BYTES - start;
  if (length > READ_BYTES_MAX) throw new RangeError("the block is too large");
  const bytes = Buffer.allocUnsafeSlow(length);
  await file.read(bytes, start);
  return handles.map(({ from, to }) => {
    if (bytes[to - start] !== UNCOMPRESSED) throw new RangeError("the block is compressed");
    return bytes.subarray(from - start, to - start);
  });
}
