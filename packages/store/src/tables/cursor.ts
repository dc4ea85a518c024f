import { NO_BYTES } from "@raftkv/base";
import { isTimeLeft } from "../read/scan-turns.js";
import { EntryOffsets, lowerBound } from "./entries.js";
import type { EntryView } from "./entries.js";
import { CRC_BYTES, checkBlock, readStarts } from "./table-format.js";
import type { Table } from "./table.js";

/** The usual maximum size of one read from a table. */
const READ_BYTES_MAX = 64 * 1024;
/** A long scan reads a range of up to this size in one call, because each call costs as much as 200 entries. */
const WHOLE_BYTES_MAX = 512 * 1024;
/** A read takes at least one block, however small its limit is. */
const ONE_BLOCK = 1;

/** The keys in [from, to), in ascending or descending order. */
export interface Span {
  readonly from: Buffer;
  readonly to: Buffer;
  readonly reverse: boolean;
}

/**
 * A cursor over table entries. While `isAtEntry` is true, `bytes`, `from` and `offsets` locate the current entry. If
 * both `isAtEntry` and `hasEnded` are false, the caller must await `load`.
 */
export abstract class EntryCursor {
  bytes = NO_BYTES;
  from = 0;
  readonly offsets = new EntryOffsets();
  isAtEntry = false;
  hasEnded = false;
  /** Cursors with a lower rank have newer entries. */
  readonly rank: number;
  protected span: Span;
  /** The offsets of the loaded entries. `#index` selects the current one, and `#entriesLeft` includes it. */
  #starts: readonly number[] = [];
  #count = 0;
  #index = 0;
  #direction = 1;
  #entriesLeft = 0;

  constructor(span: Span, rank: number) {
    this.span = span;
    this.rank = rank;
  }

  advance(): void {
    this.#entriesLeft -= 1;
    this.isAtEntry = this.#entriesLeft > 0;
    if (!this.isAtEntry) return;
    this.#index += this.#direction;
    this.#read();
  }

  /** Skips ahead to the start of `rest`, which is the part of the cursor's span that is still wanted. */
  seek(rest: Span): void {
    this.span = rest;
    if (!this.isAtEntry) return;
    const view = { bytes: this.bytes, starts: this.#starts, count: this.#count };
    const skipCount = rest.reverse
      ? this.#index + 1 - lowerBound(view, rest.to)
      : lowerBound(view, rest.from) - this.#index;
    if (skipCount <= 0) return;
    // `advance` skips the last of these entries, and handles the end of the loaded ones.
    this.#entriesLeft -= skipCount - 1;
    this.#index += this.#direction * (skipCount - 1);
    this.advance();
  }

  /** Loads the next entry, or sets `hasEnded`. */
  abstract load(): Promise<void>;

  /** Makes the entries [first, end) of a view the next ones to visit. */
  protected take({ bytes, count, starts }: EntryView, first: number, end: number, reverse: boolean): void {
    this.bytes = bytes;
    this.#starts = starts;
    this.#count = count;
    this.#direction = reverse ? -1 : 1;
    this.#index = reverse ? end - 1 : first;
    this.#entriesLeft = end - first;
    this.isAtEntry = this.#entriesLeft > 0;
    if (this.isAtEntry) this.#read();
  }

  #read(): void {
    this.from = this.#starts[this.#index] ?? 0;
    this.offsets.read(this.bytes, this.from, this.bytes.length);
  }
}

export class MemoryCursor extends EntryCursor {
  readonly #view: EntryView;

  constructor(view: EntryView, span: Span, rank: number) {
    super(span, rank);
    this.#view = view;
  }

  override load(): Promise<void> {
    const view = this.#view;
    // The first call loads the whole span. `bytes` is empty until then.
    if (this.bytes.length === 0 && view.count > 0) {
      const { from, to, reverse } = this.span;
      const first = lowerBound(view, from);
      this.take(view, first, Math.max(first, lowerBound(view, to)), reverse);
    }
    this.hasEnded = !this.isAtEntry;
    return Promise.resolve();
  }
}

/** A cursor over one table. A short scan starts with a one-block read, and a long scan starts with a large read. */
export class TableCursor extends EntryCursor {
  readonly #table: Table;
  /** The blocks in [#blockFrom, #blockTo) have not been read yet. */
  #blockFrom: number;
  #blockTo: number;
  /** The size limit of the next read. */
  #nextReadBytes: number;

  constructor(table: Table, span: Span, options: { readonly rank: number; readonly isLong: boolean }) {
    super(span, options.rank);
    this.#table = table;
    this.#blockFrom = Math.max(0, table.blockOf(span.from));
    this.#blockTo = table.blockOf(span.to) + 1;
    if (!options.isLong) this.#nextReadBytes = ONE_BLOCK;
    else if (this.#unreadBytes <= WHOLE_BYTES_MAX) this.#nextReadBytes = WHOLE_BYTES_MAX;
    else this.#nextReadBytes = READ_BYTES_MAX;
  }

  get #unreadBytes(): number {
    return this.#bytesOf(this.#blockFrom, this.#blockTo);
  }

  #bytesOf(blockFrom: number, blockTo: number): number {
    return this.#table.blockStart(blockTo) - this.#table.blockStart(blockFrom);
  }

  override seek(rest: Span): void {
    super.seek(rest);
    const unreadBefore = this.#unreadBytes;
    if (rest.reverse) this.#blockTo = Math.min(this.#blockTo, this.#table.blockOf(rest.to) + 1);
    else this.#blockFrom = Math.max(this.#blockFrom, this.#table.blockOf(rest.from));
    // A long jump is often followed by another, which would waste a large read.
    if (unreadBefore > this.#unreadBytes) this.#nextReadBytes = ONE_BLOCK;
  }

  override async load(): Promise<void> {
    while (!this.isAtEntry && this.#blockFrom < this.#blockTo) await this.#loadBlocks();
    this.hasEnded = !this.isAtEntry;
  }

  async #loadBlocks(): Promise<void> {
    const table = this.#table;
    const { from, to, reverse } = this.span;
    const bytesMax = this.#nextReadBytes;
    // Each read is four times larger than the last, up to READ_BYTES_MAX.
    this.#nextReadBytes = Math.min(4 * Math.max(bytesMax, table.blockStart(1)), READ_BYTES_MAX);
    // The thread pool would cost a short range more than its reads. The turn's budget bounds a slow disk's harm (C5).
    const mayBlock = Math.min(bytesMax, this.#unreadBytes) < READ_BYTES_MAX && isTimeLeft();
    const [first, end] = reverse ? this.#takeLastBlocks(bytesMax) : this.#takeFirstBlocks(bytesMax);
    const bytes = await table.readBlocks(first, end, mayBlock);
    const starts: number[] = [];
    const start = table.blockStart(first);
    for (let block = first; block < end; block++) {
      // V8 holds the file offsets as doubles. `| 0` converts them to integers, which are faster as buffer offsets.
      const at = (table.blockStart(block) - start) | 0;
      const blockEnd = (table.blockStart(block + 1) - start) | 0;
      checkBlock(bytes.subarray(at, blockEnd), start + at, table.path);
      readStarts(bytes, at, blockEnd - CRC_BYTES, starts, table.path);
    }
    const view = { bytes, starts, count: starts.length };
    const firstEntry = lowerBound(view, from);
    this.take(view, firstEntry, Math.max(firstEntry, lowerBound(view, to)), reverse);
  }

  #takeFirstBlocks(bytesMax: number): readonly [first: number, end: number] {
    const first = this.#blockFrom;
    let end = first + 1;
    while (end < this.#blockTo && this.#bytesOf(first, end + 1) <= bytesMax) end += 1;
    this.#blockFrom = end;
    return [first, end];
  }

  #takeLastBlocks(bytesMax: number): readonly [first: number, end: number] {
    const end = this.#blockTo;
    let first = end - 1;
    while (first > this.#blockFrom && this.#bytesOf(first - 1, end) <= bytesMax) first -= 1;
    this.#blockTo = first;
    return [first, end];
  }
}
