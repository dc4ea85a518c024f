import { randomBytes } from "node:crypto";
import { CACHE_BYTES_MAX, HeaderCache } from "./header-cache.js";
import type { Entry } from "./header-cache.js";
import type { ValuePlace } from "./key-value-list.js";
import type { Predecessor } from "../record/predecessor.js";
import type { ValueSlabs } from "./value-slabs.js";
import type { Version } from "../record/version.js";

/** A part is rebuilt in one turn when it grows: with 10,000,000 keys 20,000 entries, two milliseconds (C5). */
const PARTS_MAX = 512;
const PART_BYTES_MIN = 16 * 1024;
/** A full part grows by this factor. */
const GROWTH = 1.5;
/** Most parts have one of two sizes at any time. */
const SPARES_MAX = 3;

/**
 * The index of latest versions in memory. For each key it has the header, which is all that a put needs of
 * the version before it, the location of the value, and the key's slot in a memtable. It takes 70 to 120
 * bytes for a key of 16 bytes. A look-up takes at most 1 µs, against 3 to 10 µs in LevelDB.
 *
 * It grows as keys come, up to a limit. From there on new keys evict the oldest, and overwriting a key does
 * not make it newer. The keys are divided over parts by their hash, and each part grows by itself, so that no
 * turn of the event loop copies everything.
 */
export class HeaderIndex {
  readonly #parts: HeaderCache[];
  readonly #partBytesMax: number;
  readonly #seed = randomBytes(4).readUInt32LE(0);
  #bytes: number;
  /** These belong to the key of the last `find`. */
  #hash = 0;
  #part: HeaderCache;
  /** The last replaced part of each size is kept, so that the next part of that size can reuse its memory. */
  readonly #spares = new Map<number, HeaderCache>();
  readonly #directory: string;

  /** `directory` is named when an entry is damaged. */
  constructor(bytesMax: number, directory: string) {
    this.#directory = directory;
    let parts = 1;
    while (parts < PARTS_MAX && bytesMax / (2 * parts) >= PART_BYTES_MIN) parts *= 2;
    this.#partBytesMax = Math.min(Math.floor(bytesMax / parts), CACHE_BYTES_MAX);
    const bytes = Math.min(this.#partBytesMax, PART_BYTES_MIN);
    this.#part = new HeaderCache(bytes, directory);
    this.#parts = [this.#part];
    while (this.#parts.length < parts) this.#parts.push(new HeaderCache(bytes, directory));
    this.#bytes = parts * bytes;
  }

  /** The memory allocated so far. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Looks up the key in source[from, to). The members below describe that key until the next `set`. */
  find(source: Uint8Array, from: number, to: number): boolean {
    return this.findHashed(source, from, to, this.hashOf(source, from, to));
  }

  /** Has the processor fetch what `findHashed` will need for the first `count` hashes. */
  prefetch(hashes: Int32Array, count: number): void {
    for (let i = 0; i < count; i++) this.#partOf(hashes[i] as number).prefetchBucket(hashes[i] as number);
    for (let i = 0; i < count; i++) this.#partOf(hashes[i] as number).prefetchEntry(hashes[i] as number);
  }

  /** As `find`, with the key's `hashOf`. */
  findHashed(source: Uint8Array, from: number, to: number, hash: number): boolean {
    const part = this.#partOf(hash);
    this.#hash = hash;
    this.#part = part;
    return part.find(source, from, to, hash);
  }

  /** After a miss: the key has no version above this revision, or the index would have found it. */
  get lostRevision(): number {
    return this.#part.lostRevision;
  }

  get modRevision(): number {
    return this.#part.modRevision;
  }

  get slot(): number {
    return this.#part.slot;
  }

  get slab(): number {
    return this.#part.slab;
  }

  /** Reads the header of the found key. This must come before the next `set`. */
  readInto(predecessor: Predecessor): void {
    predecessor.read(this.#part.ring, this.#part.headerFrom);
  }

  /** Decodes the version of the found key `name`. It has its value only if `slabs` still holds that. */
  version(name: string, slabs: ValueSlabs): Version {
    return this.#part.version(name, slabs);
  }

  /** Locates the found key's value, until the next `find`; null if `slabs` no longer holds it. */
  value(slabs: ValueSlabs): ValuePlace | null {
    return this.#part.value(slabs);
  }

  /**
   * Stores the latest version of the key of the last `find`. `newest` is the newest revision set for any key,
   * this one included.
   */
  set(entry: Entry, newest: number): void {
    if (this.#part.isAboutToTurn(entry)) this.#renew(entry, newest);
    this.#part.set(entry, this.#hash, newest);
  }

  /**
   * Rebuilds the current part without its dead entries, or larger. It stays as it is if neither is possible.
   */
  #renew({ source, keyFrom, headerFrom }: Entry, newest: number): void {
    const part = this.#part;
    const bytes = part.isHalfDead ? part.bytes : Math.min(Math.ceil(GROWTH * part.bytes), this.#partBytesMax);
    if (bytes === part.bytes && !part.isHalfDead) return;
    const renewed = this.#empty(bytes);
    part.copyTo(renewed, newest);
    this.#keepSpare(part);
    this.#parts[this.#hash & (this.#parts.length - 1)] = renewed;
    this.#bytes += bytes - part.bytes;
    this.#part = renewed;
    renewed.find(source, keyFrom, headerFrom, this.#hash);
  }

  #empty(bytes: number): HeaderCache {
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
    // Spares of older sizes are dropped, since the parts have outgrown them.
    for (const bytes of spares.keys()) if (spares.size > SPARES_MAX) spares.delete(bytes);
  }

  #partOf(hash: number): HeaderCache {
    return this.#parts[hash & (this.#parts.length - 1)] as HeaderCache;
  }

  hashOf(source: Uint8Array, from: number, to: number): number {
    let hash = this.#seed;
    for (let i = from; i < to; i++) hash = Math.imul(hash ^ (source[i] ?? 0), 0x01000193);
    hash = Math.imul(hash ^ (hash >>> 15), 0x2c1b3c6d);
    hash = Math.imul(hash ^ (hash >>> 12), 0x297a2d39);
    // The hash is signed, since V8 would hold half of all unsigned ones as floating-point numbers.
    return hash ^ (hash >>> 15);
  }
}
