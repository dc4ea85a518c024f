import type { KeyValue } from "../record/key-value.js";
import type { ScannedKey } from "./latest-scan.js";
import { copyBytes } from "../tables/entries.js";

/** Of an entry: where its key and its value begin and end, then the four numbers of `EntryFacts`. */
const NUMBERS = 8;
const LEASE_AT = 7;
/** In the place of a value's beginning. */
const NO_VALUE = -1;
const ENTRIES_MIN = 1;
/** Up to the usual size of a page the list grows in large steps, since each allocation costs as much as ten entries. */
const PAGE_ENTRIES = 1_024;
const GROWTH_IN_PAGE = 32;
/** Reads of so many bytes are kept however little of them is used. */
const READ_BYTES_FREE = 512 * 1024;
const COPIES_BYTES = 16 * 1024;
/** A larger value is at least an eighth of what was read with it. */
const COPIED_BYTES_MAX = 1_024;

/** What is known of a key beside its value, see KeyValue. */
export interface EntryFacts {
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  readonly lease: number;
}

/** A value where it lies. */
export interface ValuePlace {
  /** Memory holds the source in any case, and does not change it: whoever refers to it keeps nothing else alive. */
  readonly isHeld?: boolean;
  readonly source: Buffer;
  readonly valueStart: number;
  readonly valueEnd: number;
}

/** One that is filled again and again. */
export type OwnPlace = { -readonly [Field in keyof ValuePlace]: ValuePlace[Field] };

/**
 * Keys with their values where they lie: a range of 1,000 keys would be 4,000 objects for the garbage collector otherwise. Whoever encodes them reads
 * `sources` and `numbers`; whoever wants objects, or keeps them, gets copies from `toArray`.
 */
export class KeyValueList {
  length = 0;
  /** Of each entry what has its key, and what has its value. These bytes never change. */
  readonly sources: Buffer[] = [];
  /** Of each entry where its key begins and ends, where its value does, createRevision, modRevision, version, lease. */
  numbers = new Float64Array(ENTRIES_MIN * NUMBERS);
  /** Small parts of what was read, which is many times as large as they are (C7). */
  #copies = Buffer.alloc(0);
  #copied = 0;
  /** The read of a table that entries refer to at present, what all such reads take, and what the entries in them take. */
  #read: Buffer | null = null;
  #readBytes = 0;
  #usedBytes = 0;
  readonly #takesAll: boolean;

  /** `takesAll`: every key that is there will be added, with its value, so what was read need not be copied. */
  constructor(takesAll: boolean) {
    this.#takesAll = takesAll;
  }

  /** Adds an entry without a value, which `setValue` gives it. */
  add(scanned: ScannedKey, facts: EntryFacts): void {
    let { bytes, keyFrom, keyTo } = scanned;
    if (!scanned.isHeld && !this.#holds(scanned)) {
      keyFrom = this.#copy(bytes, keyFrom, keyTo);
      keyTo += keyFrom - scanned.keyFrom;
      bytes = this.#copies;
    }
    const { length, sources } = this;
    if (length * NUMBERS === this.numbers.length) this.#grow();
    sources[2 * length] = bytes;
    sources[2 * length + 1] = bytes;
    const { numbers } = this;
    const at = length * NUMBERS;
    numbers[at] = keyFrom;
    numbers[at + 1] = keyTo;
    numbers[at + 2] = NO_VALUE;
    numbers[at + 4] = facts.createRevision;
    numbers[at + 5] = facts.modRevision;
    numbers[at + 6] = facts.version;
    numbers[at + 7] = facts.lease;
    this.length = length + 1;
  }

  setValue(entry: number, value: ValuePlace): void {
    let { source, valueStart, valueEnd } = value;
    if (value.isHeld !== true && source !== this.#read && valueEnd - valueStart <= COPIED_BYTES_MAX) {
      valueStart = this.#copy(source, valueStart, valueEnd);
      valueEnd += valueStart - value.valueStart;
      source = this.#copies;
    }
    this.sources[2 * entry + 1] = source;
    this.numbers[entry * NUMBERS + 2] = valueStart;
    this.numbers[entry * NUMBERS + 3] = valueEnd;
  }

  hasValue(entry: number): boolean {
    return this.numbers[entry * NUMBERS + 2] !== NO_VALUE;
  }

  keySource(entry: number): Buffer {
    return this.sources[2 * entry] as Buffer;
  }

  keyFrom(entry: number): number {
    return (this.numbers[entry * NUMBERS] as number) | 0;
  }

  keyTo(entry: number): number {
    return (this.numbers[entry * NUMBERS + 1] as number) | 0;
  }

  /** Returns a view. */
  key(entry: number): Buffer {
    return this.keySource(entry).subarray(this.keyFrom(entry), this.keyTo(entry));
  }

  modRevision(entry: number): number {
    return this.numbers[entry * NUMBERS + 5] as number;
  }

  /** What an entry's key and value take together. */
  bytesOf(entry: number): number {
    const { numbers } = this;
    const at = entry * NUMBERS;
    return (
      this.keyTo(entry) - this.keyFrom(entry) + (numbers[at + 3] as number) - (numbers[at + 2] as number)
    );
  }

  /** Drops the entries from `length` on. */
  truncate(length: number): void {
    this.length = length;
    this.sources.length = 2 * length;
  }

  /** Whether an entry may stay where it was read. It may as long as half of what that keeps in memory is entries of this list (C7). */
  #holds({ bytes, header, keyFrom, to }: ScannedKey): boolean {
    if (!this.#takesAll || header.valueFrom < 0) return false;
    if (bytes !== this.#read) {
      if (this.#readBytes + bytes.length > 2 * this.#usedBytes + READ_BYTES_FREE) return false;
      this.#read = bytes;
      this.#readBytes += bytes.length;
    }
    this.#usedBytes += to - keyFrom;
    return true;
  }

  #grow(): void {
    const larger = new Float64Array((this.length < PAGE_ENTRIES ? GROWTH_IN_PAGE : 2) * this.numbers.length);
    larger.set(this.numbers);
    this.numbers = larger;
  }

  /** Returns where in `#copies` they are. */
  #copy(source: Buffer, from: number, to: number): number {
    const at = this.#copied;
    if (at + to - from > this.#copies.length) {
      this.#copies = Buffer.allocUnsafeSlow(Math.max(COPIES_BYTES, to - from));
      this.#copied = 0;
      return this.#copy(source, from, to);
    }
    copyBytes(source, from, to, this.#copies, at);
    this.#copied = at + to - from;
    return at;
  }

  /** The keys alone, as views of what holds them. */
  *keys(): Generator<Uint8Array, void, void> {
    for (let i = 0; i < this.length; i++) yield this.key(i);
  }

  /** How many of the keys are attached to a lease. */
  countOf(lease: number): number {
    let count = 0;
    for (let i = 0; i < this.length; i++) if (this.numbers[i * NUMBERS + LEASE_AT] === lease) count += 1;
    return count;
  }

  toArray(): KeyValue[] {
    const { numbers, sources } = this;
    const entries: KeyValue[] = [];
    for (let at = 0; entries.length < this.length; at += NUMBERS) {
      const [keySource, valueSource] = [sources[2 * entries.length], sources[2 * entries.length + 1]];
      entries.push({
        key: copied(keySource, numbers[at], numbers[at + 1]),
        value: copied(valueSource, numbers[at + 2], numbers[at + 3]),
        createRevision: numbers[at + 4] ?? 0,
        modRevision: numbers[at + 5] ?? 0,
        version: numbers[at + 6] ?? 0,
        lease: numbers[at + 7] ?? 0,
      });
    }
    return entries;
  }
}

function copied(source: Buffer | undefined, from = 0, to = 0): Buffer {
  const copy = Buffer.allocUnsafe(to - from);
  source?.copy(copy, 0, from, to);
  return copy;
}
