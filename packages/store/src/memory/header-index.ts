import { randomBytes } from "node:crypto";
import { CACHE_BYTES_MAX, HeaderCache, RING_SHARE } from "./header-cache.js";
import { bytesOf } from "./header-entry.js";
import type { Entry } from "./header-entry.js";
import type { ValueRef } from "./key-value-list.js";
import type { Predecessor } from "../record/predecessor.js";
import type { ValueSlabs } from "./value-slabs.js";
import type { Version } from "../record/version.js";

/** Many partitions keep each one quick to rebuild. With 10 million keys, a rebuild takes about 2 ms (C5). */
const PARTS_MAX = 512;
/** If the index has a small memory limit, it uses fewer partitions, so that each can still grow to this size. */
const PART_BYTES_MIN = 16 * 1024;
/** The initial size of a partition. An empty index takes 1 MiB, which holds about 5,000 keys without growing. */
const PART_BYTES_FIRST = 2 * 1024;
/** A partition's ring buffer may be this much smaller than RING_SHARE suggests, because of rounding. */
const ROUNDING_BYTES = 256;
/** A full partition grows by this factor. */
const GROWTH = 1.5;
/** The growth factor below PART_BYTES_MIN. At such sizes, frequent reallocation costs more than unused space. */
const SMALL_GROWTH = 3;
/**
 * The maximum number of replaced partitions kept for reuse, one per size. A few are enough, because all partitions grow
 * through the same sizes at about the same time.
 */
const SPARES_MAX = 3;

/**
 * The in-memory index of latest versions. For each key it stores the record header, the location of the value and the
 * key's memtable slot. A 16-byte key uses 70 to 120 bytes. A lookup takes at most 1 µs, versus 3 to 10 on disk.
 *
 * The index grows up to a limit, after which new keys evict the oldest ones. Overwriting a key does not refresh its
 * age. Keys are partitioned by hash and each partition grows separately, so that growing never blocks for long. A
 * deleted key leaves the index once its deletion has been flushed to the tables.
 */
export class HeaderIndex {
  readonly #parts: HeaderCache[];
  readonly #partBytesMax: number;
  readonly #initialPartBytes: number;
  /** The tables on disk have every version at or below this revision. */
  #flushedRevision: number;
  readonly #seed = randomBytes(4).readUInt32LE(0);
  #bytes: number;
  /** The hash and the partition of the key of the last `find`. */
  #hash = 0;
  #currentPart: HeaderCache;
  readonly #spares = new Map<number, HeaderCache>();
  readonly #directory: string;

  constructor(bytesMax: number, directory: string, flushedRevision = 0) {
    this.#directory = directory;
    this.#flushedRevision = flushedRevision;
    // The number of partitions is a power of two, so that the low bits of a hash can choose one.
    let parts = 1;
    while (parts < PARTS_MAX && bytesMax / (2 * parts) >= PART_BYTES_MIN) parts *= 2;
    this.#partBytesMax = Math.min(Math.floor(bytesMax / parts), CACHE_BYTES_MAX);
    const bytes = Math.min(this.#partBytesMax, PART_BYTES_FIRST);
    this.#initialPartBytes = bytes;
    this.#currentPart = new HeaderCache(bytes, directory);
    this.#parts = [this.#currentPart];
    while (this.#parts.length < parts) this.#parts.push(new HeaderCache(bytes, directory));
    this.#bytes = parts * bytes;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** The approximate size of the indexed keys with their headers and values. */
  get heldBytes(): number {
    return this.#parts.reduce((sum, part) => sum + part.liveBytes + part.valueBytes, 0);
  }

  /** Looks up the key in source[from, to). The members below describe that key until the next `set`. */
  find(source: Uint8Array, from: number, to: number): boolean {
    const hash = this.#hashOf(source, from, to);
    const part = this.#partOf(hash);
    this.#hash = hash;
    this.#currentPart = part;
    return part.find(source, from, to, hash);
  }

  /** After `find` misses, the missing key's latest version (if any) is at or below this revision. */
  get lostRevision(): number {
    return this.#currentPart.lostRevision;
  }

  get modRevision(): number {
    return this.#currentPart.modRevision;
  }

  get slot(): number {
    return this.#currentPart.slot;
  }

  get slab(): number {
    return this.#currentPart.slab;
  }

  /** Reads the header of the found key. It must be called before the next `set`. */
  readInto(predecessor: Predecessor): void {
    predecessor.read(this.#currentPart.ring, this.#currentPart.headerFrom);
  }

  /** Decodes the found key's version. The result includes the value only if `slabs` still holds it. */
  version(name: string, slabs: ValueSlabs): Version {
    return this.#currentPart.version(name, slabs);
  }

  /** Returns the found key's value, or null if it was evicted. The result is valid until the next `find`. */
  value(slabs: ValueSlabs): ValueRef | null {
    return this.#currentPart.value(slabs);
  }

  /** Stores the latest version for the key of the last `find`. `newest` is the newest revision of any key. */
  set(entry: Entry, newest: number): void {
    if (this.#currentPart.isAboutToWrap(entry)) this.#compactOrGrow(entry, newest);
    this.#currentPart.set(entry, this.#hash, newest);
  }

  /**
   * Drops the deletions at or below `flushedRevision` and shrinks the partitions that held many of them (S15). The
   * generator yields after each such partition, and the index may be used in between.
   */
  *shrink(flushedRevision: number): Generator<void, void, void> {
    this.#flushedRevision = flushedRevision;
    // `entries()` is lazy, so it sees a partition that a `set` replaced during a `yield`.
    for (const [number, part] of this.#parts.entries()) {
      if (!part.dropDeletions(flushedRevision)) continue;
      const bytes = this.#sizeFor(GROWTH * part.liveBytes, this.#initialPartBytes);
      // Pass a dummy for `newest`. It matters only for evictions, and the new partition can take all entries.
      if (bytes < part.bytes) this.#rebuild(number, bytes, Infinity);
      yield;
    }
  }

  /** Rebuilds the current partition if it can drop many dead entries or is still allowed to grow. */
  #compactOrGrow(entry: Entry, newest: number): void {
    const part = this.#currentPart;
    part.dropDeletions(this.#flushedRevision);
    const isHalfDead = 2 * part.liveBytes <= part.ring.length;
    const bytes = this.#sizeFor(
      part.liveBytes + bytesOf(entry),
      isHalfDead ? part.bytes : this.#nextSize(part.bytes),
    );
    if (bytes > part.bytes || isHalfDead)
      this.#currentPart = this.#rebuild(this.#hash & (this.#parts.length - 1), bytes, newest);
    // Look up the key again, because its existing entry may have been moved or dropped.
    this.#currentPart.find(entry.source, entry.keyFrom, entry.headerFrom, this.#hash);
  }

  /** Grows the partition size `bytes` in steps until its ring can hold `ringBytes` or the limit is reached. */
  #sizeFor(ringBytes: number, bytes: number): number {
    const fits = RING_SHARE * bytes > ringBytes + ROUNDING_BYTES;
    return fits || bytes === this.#partBytesMax ? bytes : this.#sizeFor(ringBytes, this.#nextSize(bytes));
  }

  #nextSize(bytes: number): number {
    return Math.min(Math.ceil((bytes < PART_BYTES_MIN ? SMALL_GROWTH : GROWTH) * bytes), this.#partBytesMax);
  }

  #rebuild(number: number, bytes: number, newest: number): HeaderCache {
    const part = this.#parts[number] as HeaderCache;
    const newPart = this.#emptyPart(bytes);
    part.copyTo(newPart, newest);
    this.#keepSpare(part);
    this.#parts[number] = newPart;
    this.#bytes += bytes - part.bytes;
    return newPart;
  }

  #emptyPart(bytes: number): HeaderCache {
    const spare = this.#spares.get(bytes);
    if (spare === undefined) return new HeaderCache(bytes, this.#directory);
    this.#spares.delete(bytes);
    spare.clear();
    return spare;
  }

  #keepSpare(part: HeaderCache): void {
    const spares = this.#spares;
    spares.delete(part.bytes);
    spares.set(part.bytes, part);
    // Spares of older sizes are dropped, since the partitions have outgrown them.
    for (const bytes of spares.keys()) if (spares.size > SPARES_MAX) spares.delete(bytes);
  }

  #partOf(hash: number): HeaderCache {
    return this.#parts[hash & (this.#parts.length - 1)] as HeaderCache;
  }

  /** Computes a seeded FNV-1a hash, and then mixes its bits. */
  #hashOf(source: Uint8Array, from: number, to: number): number {
    let hash = this.#seed;
    for (let i = from; i < to; i++) hash = Math.imul(hash ^ (source[i] ?? 0), 0x01000193);
    hash = Math.imul(hash ^ (hash >>> 15), 0x2c1b3c6d);
    hash = Math.imul(hash ^ (hash >>> 12), 0x297a2d39);
    // The hash is signed, because V8 would store half of all unsigned 32-bit values as doubles.
    return hash ^ (hash >>> 15);
  }
}
