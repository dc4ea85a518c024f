import { NO_BYTES } from "@raftkv/base";
import type { KeyValue } from "../record/key-value.js";
import { copyBytes } from "../tables/entries.js";
import type { ScannedKey } from "./scanned-key.js";

/** Each entry has this many elements in `KeyValueList.numbers`, at the following offsets. */
const NUMBERS = 8;
const KEY_FROM_AT = 0;
const KEY_TO_AT = 1;
const VALUE_FROM_AT = 2;
const VALUE_TO_AT = 3;
const CREATE_REVISION_AT = 4;
const MOD_REVISION_AT = 5;
const VERSION_AT = 6;
const LEASE_AT = 7;
/** This is stored at VALUE_FROM_AT until `setValue` is called. */
const NO_VALUE = -1;
const ENTRIES_MIN = 1;
/**
 * A list grows to these sizes, and then doubles. The steps are few, because one allocation costs as much as adding ten
 * entries, but a page of 100 keys must not pay for the 64 KiB of a page of 1,000.
 */
const SIZES = [32, 128, 1_024];
/**
 * A read buffer holds blocks read from a table. An entry that points into such a buffer keeps all of it in memory. A
 * list may retain read buffers of this total size no matter how little of them its entries use.
 */
const READ_BYTES_FREE = 512 * 1024;
const COPIES_BYTES = 16 * 1024;
/**
 * Values above this size are not copied out of their buffer. Such a value fills at least 1/8 of the buffer, which
 * limits the memory that it wastes by keeping the buffer alive.
 */
const COPIED_BYTES_MAX = 1_024;

export type KeyMetadata = Pick<KeyValue, "createRevision" | "modRevision" | "version" | "lease">;

/** A value, as a byte range of `source`. */
export interface ValueRef {
  /** True if `source` is immutable and stays in memory anyway, so that a reference to it costs nothing. */
  readonly isHeld?: boolean;
  readonly source: Buffer;
  readonly valueStart: number;
  readonly valueEnd: number;
}

export type MutableValueRef = { -readonly [Field in keyof ValueRef]: ValueRef[Field] };

/**
 * A list of keys and values, stored as byte ranges so that a range of 1,000 keys does not allocate 4,000 objects.
 * Encoders read `sources` and `numbers` directly. Callers that need objects, or keep the data, use `toArray`.
 */
export class KeyValueList {
  length = 0;
  /** Two immutable buffers per entry, which hold its key and its value. */
  readonly sources: Buffer[] = [];
  /** Per entry: key start, key end, value start, value end, createRevision, modRevision, version and lease. */
  numbers = new Float64Array(ENTRIES_MIN * NUMBERS);
  /** Small keys and values are copied here, so that they do not keep large read buffers alive (C7). */
  #copies = NO_BYTES;
  #copiesUsed = 0;
  /** The current read buffer, the total size of all retained read buffers, and how much of that total is in use. */
  #readBuffer: Buffer | null = null;
  #retainedBytes = 0;
  #usedBytes = 0;
  readonly #takesAll: boolean;

  /** `takesAll` means that every scanned key is added with its value, so read buffers are worth retaining. */
  constructor(takesAll: boolean) {
    this.#takesAll = takesAll;
  }

  /** Adds an entry without its value. Call `setValue` to complete it. */
  add(scanned: ScannedKey, metadata: KeyMetadata): void {
    let { bytes, keyFrom, keyTo } = scanned;
    if (!scanned.isHeld && !this.#tryRetain(scanned)) {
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
    numbers[at + KEY_FROM_AT] = keyFrom;
    numbers[at + KEY_TO_AT] = keyTo;
    numbers[at + VALUE_FROM_AT] = NO_VALUE;
    numbers[at + CREATE_REVISION_AT] = metadata.createRevision;
    numbers[at + MOD_REVISION_AT] = metadata.modRevision;
    numbers[at + VERSION_AT] = metadata.version;
    numbers[at + LEASE_AT] = metadata.lease;
    this.length = length + 1;
  }

  setValue(entry: number, value: ValueRef): void {
    let { source, valueStart, valueEnd } = value;
    if (value.isHeld !== true && source !== this.#readBuffer && valueEnd - valueStart <= COPIED_BYTES_MAX) {
      valueStart = this.#copy(source, valueStart, valueEnd);
      valueEnd += valueStart - value.valueStart;
      source = this.#copies;
    }
    this.sources[2 * entry + 1] = source;
    this.numbers[entry * NUMBERS + VALUE_FROM_AT] = valueStart;
    this.numbers[entry * NUMBERS + VALUE_TO_AT] = valueEnd;
  }

  hasValue(entry: number): boolean {
    return this.numbers[entry * NUMBERS + VALUE_FROM_AT] !== NO_VALUE;
  }

  keySource(entry: number): Buffer {
    return this.sources[2 * entry] as Buffer;
  }

  keyFrom(entry: number): number {
    return (this.numbers[entry * NUMBERS + KEY_FROM_AT] as number) | 0;
  }

  keyTo(entry: number): number {
    return (this.numbers[entry * NUMBERS + KEY_TO_AT] as number) | 0;
  }

  /** Returns a view of the key, not a copy. */
  key(entry: number): Buffer {
    return this.keySource(entry).subarray(this.keyFrom(entry), this.keyTo(entry));
  }

  modRevision(entry: number): number {
    return this.numbers[entry * NUMBERS + MOD_REVISION_AT] as number;
  }

  bytesOf(entry: number): number {
    const { numbers } = this;
    const at = entry * NUMBERS;
    const valueBytes = (numbers[at + VALUE_TO_AT] as number) - (numbers[at + VALUE_FROM_AT] as number);
    return this.keyTo(entry) - this.keyFrom(entry) + valueBytes;
  }

  truncate(length: number): void {
    this.length = length;
    this.sources.length = 2 * length;
  }

  /**
   * Returns true if the entry may point into its read buffer instead of being copied. The read buffers that the list
   * keeps alive may total at most READ_BYTES_FREE plus twice the bytes that its entries use (C7). A negative
   * `valueFrom` means that the value is stored elsewhere, and a key alone is not worth the buffer.
   */
  #tryRetain({ bytes, header, keyFrom, to }: ScannedKey): boolean {
    if (!this.#takesAll || header.valueFrom < 0) return false;
    if (bytes !== this.#readBuffer) {
      if (this.#retainedBytes + bytes.length > 2 * this.#usedBytes + READ_BYTES_FREE) return false;
      this.#readBuffer = bytes;
      this.#retainedBytes += bytes.length;
    }
    this.#usedBytes += to - keyFrom;
    return true;
  }

  #grow(): void {
    const larger = new Float64Array(NUMBERS * (SIZES.find((size) => size > this.length) ?? 2 * this.length));
    larger.set(this.numbers);
    this.numbers = larger;
  }

  /** Appends the bytes to `#copies`, which is replaced by a new buffer when full. Returns their offset there. */
  #copy(source: Buffer, from: number, to: number): number {
    const at = this.#copiesUsed;
    if (at + to - from > this.#copies.length) {
      this.#copies = Buffer.allocUnsafeSlow(Math.max(COPIES_BYTES, to - from));
      this.#copiesUsed = 0;
      return this.#copy(source, from, to);
    }
    copyBytes(source, from, to, this.#copies, at);
    this.#copiesUsed = at + to - from;
    return at;
  }

  /** Yields views of the keys, not copies. */
  *keys(): Generator<Uint8Array, void, void> {
    for (let i = 0; i < this.length; i++) yield this.key(i);
  }

  countOf(lease: number): number {
    let count = 0;
    for (let i = 0; i < this.length; i++) if (this.numbers[i * NUMBERS + LEASE_AT] === lease) count += 1;
    return count;
  }

  toArray(): KeyValue[] {
    const { numbers, sources } = this;
    const entries: KeyValue[] = [];
    for (let entry = 0; entry < this.length; entry++) {
      const at = entry * NUMBERS;
      entries.push({
        key: copyOf(sources[2 * entry], numbers[at + KEY_FROM_AT], numbers[at + KEY_TO_AT]),
        value: copyOf(sources[2 * entry + 1], numbers[at + VALUE_FROM_AT], numbers[at + VALUE_TO_AT]),
        createRevision: numbers[at + CREATE_REVISION_AT] ?? 0,
        modRevision: numbers[at + MOD_REVISION_AT] ?? 0,
        version: numbers[at + VERSION_AT] ?? 0,
        lease: numbers[at + LEASE_AT] ?? 0,
      });
    }
    return entries;
  }
}

function copyOf(source: Buffer | undefined, from = 0, to = 0): Buffer {
  const copy = Buffer.allocUnsafe(to - from);
  source?.copy(copy, 0, from, to);
  return copy;
}
