import { partitionPoint } from "./search.js";

const STRETCH_BYTES_MIN = 64 * 1024;
const STRETCHES_MAX = 256 * 1024;

/**
 * Approximate sizes of consecutive entries, in bounded memory. Entries are grouped into stretches of up to 64 KiB, and
 * all entries in a stretch count as equally large. A larger entry is a stretch by itself. Once there are 262,144
 * stretches (4 MiB of memory), the stretch size doubles.
 */
export class SizeSums {
  /** The first index of each stretch. */
  #firstIndexes: number[] = [];
  /** The total size of all entries before each stretch. */
  #bytesBefore: number[] = [];
  /** The index after the last entry. */
  #end: number;
  #totalBytes = 0;
  #stretchBytes = STRETCH_BYTES_MIN;
  #lastStretchFound = 0;

  constructor(from: number) {
    this.#end = from;
  }

  get end(): number {
    return this.#end;
  }

  add(bytes: number): void {
    const bytesBeforeLast = this.#bytesBefore.at(-1);
    if (bytesBeforeLast === undefined || this.#totalBytes + bytes - bytesBeforeLast > this.#stretchBytes) {
      if (this.#firstIndexes.length >= STRETCHES_MAX) this.#mergeStretches();
      this.#firstIndexes.push(this.#end);
      this.#bytesBefore.push(this.#totalBytes);
    }
    this.#end += 1;
    this.#totalBytes += bytes;
  }

  /** Returns the running total of entry sizes up to `index`, exclusive. Subtract two totals to get a range's size. */
  before(index: number): number {
    if (index >= this.#end) return this.#totalBytes;
    const at = this.#stretchWith(index);
    const from = this.#firstIndexes[at] ?? index;
    const to = this.#firstIndexes[at + 1] ?? this.#end;
    const bytesFrom = this.#bytesBefore[at] ?? 0;
    const bytesTo = this.#bytesBefore[at + 1] ?? this.#totalBytes;
    // The total is interpolated between the start and the end of the stretch.
    return bytesFrom + Math.floor(((bytesTo - bytesFrom) * (index - from)) / (to - from));
  }

  /** Returns the end of the longest range that starts at `from` and fits in `bytesMax`. It may be empty. */
  endWithin(from: number, bytesMax: number): number {
    const totalMax = this.before(from) + bytesMax;
    let low = from;
    let high = this.#end;
    while (low < high) {
      const middle = Math.ceil((low + high) / 2);
      if (this.before(middle) <= totalMax) low = middle;
      else high = middle - 1;
    }
    return low;
  }

  truncate(from: number): void {
    this.#totalBytes = this.before(from);
    while ((this.#firstIndexes.at(-1) ?? 0) >= from) {
      this.#firstIndexes.pop();
      this.#bytesBefore.pop();
    }
    this.#end = from;
  }

  /** Drops the stretches that lie entirely below `index`. */
  dropBefore(index: number): void {
    let dropCount = 0;
    while ((this.#firstIndexes[dropCount + 1] ?? Infinity) <= index) dropCount += 1;
    this.#firstIndexes.splice(0, dropCount);
    this.#bytesBefore.splice(0, dropCount);
  }

  /** Returns the position of the stretch that contains `index`. The previous result is tried first. */
  #stretchWith(index: number): number {
    const last = this.#lastStretchFound;
    if ((this.#firstIndexes[last] ?? Infinity) <= index && index < (this.#firstIndexes[last + 1] ?? Infinity))
      return last;
    const firsts = this.#firstIndexes;
    this.#lastStretchFound = partitionPoint(firsts.length - 1, (at) => (firsts[at + 1] ?? Infinity) <= index);
    return this.#lastStretchFound;
  }

  /** Doubles the stretch size and merges neighboring stretches that fit. */
  #mergeStretches(): void {
    this.#stretchBytes *= 2;
    const starts: number[] = [];
    const before: number[] = [];
    for (const [at, start] of this.#firstIndexes.entries()) {
      const bytesTo = this.#bytesBefore[at + 1] ?? this.#totalBytes;
      if (bytesTo - (before.at(-1) ?? -Infinity) <= this.#stretchBytes) continue;
      starts.push(start);
      before.push(this.#bytesBefore[at] ?? 0);
    }
    this.#firstIndexes = starts;
    this.#bytesBefore = before;
  }
}
