const STRETCH_BYTES_MIN = 64 * 1024;
const STRETCHES_MAX = 256 * 1024;

/**
 * Approximate sizes of consecutive entries, in bounded memory. Entries are grouped into stretches of up to 64 KiB, and
 * all entries in a stretch count as equally large. A larger entry is a stretch by itself. Once there are 262,144
 * stretches (4 MiB of memory), the stretch size doubles.
 */
export class SizeSums {
  /** The first index of each stretch. */
  #starts: number[] = [];
  /** The total size of all entries before each stretch. */
  #before: number[] = [];
  /** The index after the last entry. */
  #end: number;
  #bytes = 0;
  #stretchBytes = STRETCH_BYTES_MIN;
  #lastStretchFound = 0;

  constructor(from: number) {
    this.#end = from;
  }

  get end(): number {
    return this.#end;
  }

  add(bytes: number): void {
    const begun = this.#before.at(-1);
    if (begun === undefined || this.#bytes + bytes - begun > this.#stretchBytes) {
      if (this.#starts.length >= STRETCHES_MAX) this.#thin();
      this.#starts.push(this.#end);
      this.#before.push(this.#bytes);
    }
    this.#end += 1;
    this.#bytes += bytes;
  }

  /** Returns the running total of entry sizes up to `index`, exclusive. Subtract two totals to get a range's size. */
  before(index: number): number {
    if (index >= this.#end) return this.#bytes;
    const at = this.#stretchWith(index);
    const from = this.#starts[at] ?? index;
    const to = this.#starts[at + 1] ?? this.#end;
    const bytesFrom = this.#before[at] ?? 0;
    const bytesTo = this.#before[at + 1] ?? this.#bytes;
    return bytesFrom + Math.floor(((bytesTo - bytesFrom) * (index - from)) / (to - from));
  }

  /** Returns the end of the longest range that starts at `from` and fits in `bytesMax`. It may be empty. */
  endWithin(from: number, bytesMax: number): number {
    const most = this.before(from) + bytesMax;
    let low = from;
    let high = this.#end;
    while (low < high) {
      const middle = Math.ceil((low + high) / 2);
      if (this.before(middle) <= most) low = middle;
      else high = middle - 1;
    }
    return low;
  }

  truncate(from: number): void {
    this.#bytes = this.before(from);
    while ((this.#starts.at(-1) ?? 0) >= from) {
      this.#starts.pop();
      this.#before.pop();
    }
    this.#end = from;
  }

  /** Drops the stretches that lie entirely below `index`. */
  dropBefore(index: number): void {
    let covered = 0;
    while ((this.#starts[covered + 1] ?? Infinity) <= index) covered += 1;
    this.#starts.splice(0, covered);
    this.#before.splice(0, covered);
  }

  /** Returns the position of the stretch that contains `index`. The previous result is tried first. */
  #stretchWith(index: number): number {
    const last = this.#lastStretchFound;
    if ((this.#starts[last] ?? Infinity) <= index && index < (this.#starts[last + 1] ?? Infinity))
      return last;
    let low = 0;
    let high = this.#starts.length - 1;
    while (low < high) {
      const middle = (low + high + 1) >>> 1;
      if ((this.#starts[middle] ?? Infinity) <= index) low = middle;
      else high = middle - 1;
    }
    this.#lastStretchFound = low;
    return low;
  }

  /** Doubles the stretch size and merges neighboring stretches that fit. */
  #thin(): void {
    this.#stretchBytes *= 2;
    const starts: number[] = [];
    const before: number[] = [];
    for (const [at, start] of this.#starts.entries()) {
      const bytesTo = this.#before[at + 1] ?? this.#bytes;
      if (bytesTo - (before.at(-1) ?? -Infinity) <= this.#stretchBytes) continue;
      starts.push(start);
      before.push(this.#before[at] ?? 0);
    }
    this.#starts = starts;
    this.#before = before;
  }
}
