import { NO_BYTES } from "@raftkv/base";
import { ChangeRef, LENGTHS_BYTES } from "../record/change-ref.js";
import type { NextVersion, Predecessor } from "../record/predecessor.js";
import { changeOf } from "../record/key-value.js";
import type { Change } from "../record/key-value.js";
import { RecordHeader, decodeRecord } from "../record/record.js";
import { CHANGE_PREFIX_BYTES, writeChangePrefix } from "../record/record-keys.js";
import type { Slab } from "../bytes/slab-pool.js";
import { copyBytes, copyOf } from "../tables/entries.js";
import { compareKeys } from "../tables/key-order.js";
import type { ValueSlabs } from "./value-slabs.js";
import type { CheckpointMarks, Version } from "../record/version.js";

/** A change's address is `slab index * ADDRESSES_PER_SLAB + offset`. Its offset in the slab is always below this. */
const ADDRESSES_PER_SLAB = 2 ** 16;
const ADDRESSES_MIN = 1_024;
/** An address array with more entries than this (2 MiB) is not reused. */
const REUSED_CHANGES_MAX = 2 ** 18;
/** The memory that a change uses in addition to its record and record key. */
export const CHANGE_OVERHEAD_BYTES = LENGTHS_BYTES + Float64Array.BYTES_PER_ELEMENT;

/** The key and value of a put, as byte ranges. Creating Buffer views for them would cause most of a put's garbage. */
export interface PlacedPut {
  readonly keySource: Uint8Array;
  readonly keyFrom: number;
  readonly keyTo: number;
  readonly valueSource: Uint8Array;
  readonly valueFrom: number;
  readonly valueTo: number;
}

/**
 * Stores a memtable's changes in order, in large buffers (slabs). They are kept as bytes, because V8's garbage
 * collector would copy each object twice. The write queue reads the changes from here. So do lookups, until LevelDB
 * has the changes, and lists, until the flush.
 */
export class ChangeMemory {
  readonly #values: ValueSlabs;
  readonly #location: string;
  readonly #slabs: Slab[] = [];
  #isLent = false;
  /** The address of each change, in the order of appending, which is revision order. */
  #addresses = new Float64Array(ADDRESSES_MIN);
  #count = 0;
  /** The location of the change that was appended last, and the number of its slab in the value cache. */
  readonly last = new ChangeRef();
  lastSlab = 0;

  /** Changes are stored in the slabs of the value cache, `values`. */
  constructor(values: ValueSlabs, location: string) {
    this.#values = values;
    this.#location = location;
  }

  /**
   * Appends a change and returns its address. For a deletion, the value in `put` is empty. The record's header is built
   * from `before` (the key's previous version), `next`, and `marks` (the checkpoints that a crash could roll back to).
   */
  append(put: PlacedPut, before: Predecessor, next: NextVersion, marks: CheckpointMarks): number {
    const { keySource, keyFrom, keyTo, valueSource, valueFrom, valueTo } = put;
    const valueBytes = valueTo - valueFrom;
    const keyBytes = keyTo - keyFrom;
    const bytesMax = LENGTHS_BYTES + CHANGE_PREFIX_BYTES + keyBytes + before.nextBytesMax + valueBytes;
    const { slab, used: at } = this.#values.reserve(bytesMax);
    const { bytes } = slab;
    const { last } = this;
    last.recordKeyFrom = at + LENGTHS_BYTES;
    last.keyFrom = writeChangePrefix(bytes, last.recordKeyFrom, next.modRevision);
    copyBytes(keySource, keyFrom, keyTo, bytes, last.keyFrom);
    last.headerFrom = last.keyFrom + keyBytes;
    last.valueFrom = before.writeNext(bytes, last.headerFrom, next, marks);
    last.to = last.valueFrom + valueBytes;
    copyBytes(valueSource, valueFrom, valueTo, bytes, last.valueFrom);
    last.writeLengths(bytes, at);
    this.lastSlab = this.#values.take(slab, last.to);
    return this.#register(slab, at);
  }

  /** Points `ref` at the change with this address. The bytes are valid until `drop`, unless `lend` was called. */
  locate(address: number, ref: ChangeRef): void {
    const slab = Math.floor(address / ADDRESSES_PER_SLAB);
    // Without `| 0`, V8 would hold all offsets as doubles, which would halve the speed of key comparisons.
    ref.read((this.#slabs[slab] as Slab).bytes, (address - slab * ADDRESSES_PER_SLAB) | 0);
  }

  /** Marks this memory as lent to a reader. Lent memory is never reused, so it stays valid after `drop`. */
  lend(): void {
    this.#isLent = true;
  }

  /** Releases the slabs. Only readers that called `lend` may still use them. */
  drop(): void {
    for (const slab of this.#slabs) {
      if (this.#isLent) slab.isLent = true;
      this.#values.release(slab);
    }
  }

  /** Empties the object after `drop`, keeping its address array. Returns false if it was lent or is too large. */
  reuse(): boolean {
    if (this.#isLent || this.#count > REUSED_CHANGES_MAX) return false;
    this.#slabs.length = 0;
    this.#count = 0;
    return true;
  }

  version(address: number): Version {
    return this.#versionAt(address, REF);
  }

  /** Yields the changes from `revision` on, in order, each in the same `ChangeRef`. See `locate`. */
  *since(revision: number): Generator<ChangeRef, void, void> {
    const ref = new ChangeRef();
    for (let i = this.#lowerBound(revision, ref); i < this.#count; i++) {
      this.locate(this.#addresses[i] ?? 0, ref);
      yield ref;
    }
  }

  /** Like `since`, but returns what a watch sees. The values are views, so their slabs are never reused. */
  changesSince(revision: number): Change[] {
    const changes: Change[] = [];
    const ref = new ChangeRef();
    for (let i = this.#lowerBound(revision, ref); i < this.#count; i++) {
      this.#lendChange(this.#addresses[i] ?? 0, ref);
      const { bytes, keyFrom, headerFrom, valueFrom, to } = ref;
      HEADER.read(bytes, headerFrom, to);
      // An empty view would keep its slab in memory, and a revision may have 100,000 deletions.
      const value = valueFrom === to ? NO_BYTES : bytes.subarray(valueFrom, to);
      changes.push(changeOf(HEADER, copyOf(bytes, keyFrom, headerFrom), value));
    }
    return changes;
  }

  /** Returns the version of `key` written at `revision`, or null if it is not stored here. */
  find(key: Buffer, revision: number): Version | null {
    const ref = new ChangeRef();
    for (let i = this.#lowerBound(revision, ref); i < this.#count; i++) {
      const address = this.#addresses[i] ?? 0;
      this.locate(address, ref);
      if (ref.modRevision !== revision) return null;
      const { bytes, keyFrom, headerFrom } = ref;
      if (compareKeys(bytes, keyFrom, headerFrom, key, 0, key.length) === 0)
        return this.#versionAt(address, ref);
    }
    return null;
  }

  /** Like `locate`, but marks the slab as lent, so that it is never reused. */
  #lendChange(address: number, ref: ChangeRef): void {
    this.locate(address, ref);
    (this.#slabs[Math.floor(address / ADDRESSES_PER_SLAB)] as Slab).isLent = true;
  }

  #versionAt(address: number, ref: ChangeRef): Version {
    this.#lendChange(address, ref);
    const { bytes, keyFrom, headerFrom, to } = ref;
    return decodeRecord(bytes.toString("latin1", keyFrom, headerFrom), bytes, this.#location, headerFrom, to);
  }

  /** Registers the change at offset `at` of `slab`, and returns its address. */
  #register(slab: Slab, at: number): number {
    if (this.#slabs.at(-1) !== slab) {
      this.#slabs.push(slab);
      this.#values.hold(slab);
    }
    const address = (this.#slabs.length - 1) * ADDRESSES_PER_SLAB + at;
    if (this.#count === this.#addresses.length) {
      const larger = new Float64Array(2 * this.#count);
      larger.set(this.#addresses);
      this.#addresses = larger;
    }
    this.#addresses[this.#count] = address;
    this.#count += 1;
    return address;
  }

  /** Returns the index of the first change at or above `revision`. */
  #lowerBound(revision: number, ref: ChangeRef): number {
    let low = 0;
    let high = this.#count;
    while (low < high) {
      const middle = (low + high) >>> 1;
      this.locate(this.#addresses[middle] ?? 0, ref);
      if (ref.modRevision < revision) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

const REF = new ChangeRef();
const HEADER = new RecordHeader();
