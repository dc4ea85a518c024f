import { ChangePlace, LENGTHS_BYTES } from "../record/change-place.js";
import type { NextVersion, Predecessor } from "../record/predecessor.js";
import { decodeRecord } from "../record/record.js";
import { CHANGE_PREFIX_BYTES, writeChangePrefix } from "../record/record-keys.js";
import { PREFETCHED } from "../bytes/prefetch.js";
import type { Slab } from "../bytes/slab-pool.js";
import { copyBytes } from "../tables/entries.js";
import { compareKeys } from "../tables/key-order.js";
import type { ValueSlabs } from "./value-slabs.js";
import type { CheckpointMarks, Version } from "../record/version.js";

/** No change begins further behind in its slab: a large one has a slab of its own. */
const ADDRESSES_PER_SLAB = 2 ** 16;
const ADDRESSES_MIN = 1_024;
/** Two mebibytes of addresses. */
const REUSED_CHANGES_MAX = 2 ** 18;
/** What a change takes beside its record and the record's key. */
export const CHANGE_OVERHEAD_BYTES = LENGTHS_BYTES + Float64Array.BYTES_PER_ELEMENT;

/** A key, and the value that a put gives it, where they lie: views of them would be most of what a put leaves to the garbage collector. */
export interface PlacedPut {
  readonly keySource: Uint8Array;
  readonly keyFrom: number;
  readonly keyTo: number;
  readonly valueSource: Uint8Array;
  readonly valueFrom: number;
  readonly valueTo: number;
}

/**
 * Changes in their order, as bytes. LevelDB gets its records from here, and readers find here what it has not got yet. As objects they would live just long
 * enough for the garbage collector to copy each of them twice.
 */
export class ChangeMemory {
  readonly #values: ValueSlabs;
  readonly #location: string;
  readonly #slabs: Slab[] = [];
  #isLent = false;
  /** Of all changes, in their order. */
  #addresses = new Float64Array(ADDRESSES_MIN);
  #count = 0;
  /** What was appended last, and the number of the slab that it lies in. */
  readonly last = new ChangePlace();
  lastSlab = 0;

  /** The changes lie in the slabs of `values`, where their values are found by other readers. `location` is named when a record is damaged. */
  constructor(values: ValueSlabs, location: string) {
    this.#values = values;
    this.#location = location;
  }

  /** Writes the change that comes next; returns its address. `put` has no value where a key is deleted. */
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
    return this.#note(slab, at);
  }

  /** Says where the change with that address lies, until `drop`: whoever needs it for longer calls `lend` before. */
  locate(address: number, place: ChangePlace): void {
    const slab = Math.floor(address / ADDRESSES_PER_SLAB);
    // An address is a floating-point number to V8, and so would be every place that comes of it, from then on and for all changes: to compare bytes takes up to twice as long then.
    place.read((this.#slabs[slab] as Slab).bytes, (address - slab * ADDRESSES_PER_SLAB) | 0);
  }

  /** Has the processor fetch the beginning of the change with that address, which in most cases includes key and header. */
  prefetch(address: number): void {
    const slab = Math.floor(address / ADDRESSES_PER_SLAB);
    const { bytes } = this.#slabs[slab] as Slab;
    const at = (address - slab * ADDRESSES_PER_SLAB) | 0;
    PREFETCHED[0] = (bytes[at] as number) | (bytes[Math.min(at + 60, bytes.length - 1)] as number);
  }

  /** Somebody goes through it in their own time: what is in here, and what comes, stays for as long as they hold on to it. */
  lend(): void {
    this.#isLent = true;
  }

  /** Nobody reads in here any more, but for those it was lent to. */
  drop(): void {
    for (const slab of this.#slabs) {
      if (this.#isLent) slab.isLent = true;
      this.#values.release(slab);
    }
  }

  /** Makes it empty, behind `drop`, and keeps what it took for addresses. False when it was lent, or had more changes than are kept room for. */
  reuse(): boolean {
    if (this.#isLent || this.#count > REUSED_CHANGES_MAX) return false;
    this.#slabs.length = 0;
    this.#count = 0;
    return true;
  }

  /** The version that the change with that address made. */
  version(address: number): Version {
    return this.#versionAt(address, PLACE);
  }

  /** The versions that the changes from `revision` on made, in their order. Nothing may be appended meanwhile. */
  *since(revision: number): Generator<Version, void, void> {
    const place = new ChangePlace();
    for (let i = this.#firstFrom(revision, place); i < this.#count; i++) {
      yield this.#versionAt(this.#addresses[i] ?? 0, place);
    }
  }

  /** The version of a key that was made at `revision`; null when it is not here. */
  find(key: Buffer, revision: number): Version | null {
    const place = new ChangePlace();
    for (let i = this.#firstFrom(revision, place); i < this.#count; i++) {
      const address = this.#addresses[i] ?? 0;
      this.locate(address, place);
      if (place.modRevision !== revision) return null;
      const { bytes, keyFrom, headerFrom } = place;
      if (compareKeys(bytes, keyFrom, headerFrom, key, 0, key.length) === 0)
        return this.#versionAt(address, place);
    }
    return null;
  }

  /** Its value is a part of the slab, which is lent with it. */
  #versionAt(address: number, place: ChangePlace): Version {
    this.locate(address, place);
    (this.#slabs[Math.floor(address / ADDRESSES_PER_SLAB)] as Slab).isLent = true;
    const { bytes, keyFrom, headerFrom, to } = place;
    return decodeRecord(bytes.toString("latin1", keyFrom, headerFrom), bytes, this.#location, headerFrom, to);
  }

  /** Gives the change that begins there its address. */
  #note(slab: Slab, at: number): number {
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

  /** Where the changes of `revision` or a later one begin, by halving. */
  #firstFrom(revision: number, place: ChangePlace): number {
    let low = 0;
    let high = this.#count;
    while (low < high) {
      const middle = (low + high) >>> 1;
      this.locate(this.#addresses[middle] ?? 0, place);
      if (place.modRevision < revision) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

const PLACE = new ChangePlace();
