import { SizeSums } from "./size-sums.js";

const CHUNK_ENTRIES = 4096;
/** Entries keep exact sizes until they are this many chunks behind the commit index. Few followers lag further. */
const EXACT_CHUNKS = 16;

function chunkOf(index: number): number {
  return Math.floor(index / CHUNK_ENTRIES);
}

/**
 * The size of each log entry. The log can grow very long, because a witness (a member that stores only the log) cannot
 * compact it while another member is down (R24). After a few days, one number per entry would take gigabytes. Old
 * committed entries therefore have only approximate sizes (`SizeSums`), which are good enough for sizing messages.
 *
 * The entries below `#sums.end` are approximate, and the others are exact. The exact sizes are kept in chunks: entry
 * `i` is at position `i % CHUNK_ENTRIES` of chunk number `chunkOf(i)`.
 */
export class EntrySizes {
  /** Each chunk holds the exact sizes of CHUNK_ENTRIES entries. #chunks[0] is chunk number #firstChunk. */
  readonly #chunks: Uint32Array[] = [];
  #firstChunk: number;
  /** The approximate sizes of the entries before the exact ones. */
  #sums: SizeSums;

  constructor(from: number) {
    this.#firstChunk = chunkOf(from);
    this.#sums = new SizeSums(from);
  }

  /** `index` must follow the last appended index. */
  append(index: number, bytes: number): void {
    const at = chunkOf(index) - this.#firstChunk;
    let chunk = this.#chunks[at];
    if (chunk === undefined) {
      chunk = new Uint32Array(CHUNK_ENTRIES);
      this.#chunks[at] = chunk;
    }
    chunk[index % CHUNK_ENTRIES] = bytes;
  }

  /** Allows the sizes of entries up to `index` to become approximate. */
  settle(index: number): void {
    while (chunkOf(index) - this.#firstChunk > EXACT_CHUNKS) this.#sumFirstChunk();
  }

  at(index: number): number {
    if (index < this.#sums.end) return this.#sums.before(index + 1) - this.#sums.before(index);
    return this.#exactAt(index);
  }

  bytesIn(from: number, to: number): number {
    let index = from;
    let bytes = 0;
    if (from < this.#sums.end) {
      index = Math.min(to, this.#sums.end);
      bytes = this.#sums.before(index) - this.#sums.before(from);
    }
    for (; index < to; index += 1) bytes += this.#exactAt(index);
    return bytes;
  }

  /**
   * Returns the end of the longest prefix of [from, to) that fits in `bytesMax`, but at least `from + 1`. `to` must be
   * the end of the log, because the search among the approximate sizes ignores it.
   */
  endWithin(from: number, to: number, bytesMax: number): number {
    let end = from;
    let bytes = 0;
    if (from < this.#sums.end) {
      end = Math.max(from + 1, this.#sums.endWithin(from, bytesMax));
      if (end < this.#sums.end) return end;
      bytes = this.bytesIn(from, end);
    }
    for (; end < to; end += 1) {
      bytes += this.#exactAt(end);
      if (bytes > bytesMax && end > from) break;
    }
    return end;
  }

  truncate(from: number): void {
    if (from < this.#sums.end) {
      this.#sums.truncate(from);
      this.#chunks.length = 0;
      this.#firstChunk = chunkOf(from);
      return;
    }
    const lastKeptChunk = chunkOf(from - 1);
    this.#chunks.splice(lastKeptChunk - this.#firstChunk + 1);
  }

  dropBefore(index: number): void {
    if (index < this.#sums.end) {
      this.#sums.dropBefore(index);
      return;
    }
    const chunk = chunkOf(index);
    this.#chunks.splice(0, chunk - this.#firstChunk);
    this.#firstChunk = chunk;
    this.#sums = new SizeSums(index);
  }

  #exactAt(index: number): number {
    return this.#chunks[chunkOf(index) - this.#firstChunk]?.[index % CHUNK_ENTRIES] ?? 0;
  }

  /** Replaces the oldest chunk's exact sizes by approximate ones. */
  #sumFirstChunk(): void {
    const chunk = this.#chunks.shift();
    this.#firstChunk += 1;
    const end = this.#firstChunk * CHUNK_ENTRIES;
    for (let index = this.#sums.end; index < end; index += 1)
      this.#sums.add(chunk?.[index % CHUNK_ENTRIES] ?? 0);
  }
}
