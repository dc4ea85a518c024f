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
/** A part that is full has so many times its size then. */
const GROWTH = 1.5;
/** Most parts have one of two sizes at any time. */
const SPARES_MAX = 3;

/**
 * The latest versions of keys as far as memory has them: all that a put must know of the version before it, where the value lies, and the
 * slot of one that is not settled. 70 to 120 bytes a key with keys of 16 bytes, where a look-up in LevelDB takes 3 to 10 µs and this one or less.
 *
 * It takes memory as keys come, up to a limit; from there on the keys that came last stay, and one that is put again keeps its place among them.
 * The keys are divided over parts by their hash, and each part grows by itself, so that no turn of the event loop copies everything.
 */
export class HeaderIndex {
  readonly #parts: HeaderCache[];
  readonly #partBytesMax: number;
  readonly #seed = randomBytes(4).readUInt32LE(0);
  #bytes: number;
  /** Of the key that the last `find` was about. */
  #hash = 0;
  #part: HeaderCache;
  /** What were parts until they were renewed, the last of each size: the next one takes its memory. */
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

  /** What was taken so far. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Whether the key in source[from, to) is known. It is what the others are about, until `set`. */
  find(source: Uint8Array, from: number, to: number): boolean {
    const hash = this.#hashOf(source, from, to);
    const part = this.#parts[hash & (this.#parts.length - 1)] as HeaderCache;
    this.#hash = hash;
    this.#part = part;
    return part.find(source, from, to, hash);
  }

  /** Of a key that was not found: a version of it above this one was never set. */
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

  /** Where the header of what was found lies, until `set`. */
  readInto(predecessor: Predecessor): void {
    predecessor.read(this.#part.ring, this.#part.headerFrom);
  }

  /** What the last `set` of the key put here, with its value while `slabs` has that. `name` is the one that was found. */
  version(name: string, slabs: ValueSlabs): Version {
    return this.#part.version(name, slabs);
  }

  /** The value of what was found, until the next `find`; null when `slabs` has not got it. */
  value(slabs: ValueSlabs): ValuePlace | null {
    return this.#part.value(slabs);
  }

  /**
   * Keeps what is said of the latest version of the key that `find` was told last. `newest` is the newest revision that was set of any
   * key, this one included.
   */
  set(entry: Entry, newest: number): void {
    if (this.#part.isAboutToTurn(entry)) this.#renew(entry, newest);
    this.#part.set(entry, this.#hash, newest);
  }

  /** The part that was found: without what is of no use in it, or with more room; as it is where neither can be. */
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
    // Sizes that came long ago are those of parts that have grown since.
    for (const bytes of spares.keys()) if (spares.size > SPARES_MAX) spares.delete(bytes);
  }

  #hashOf(source: Uint8Array, from: number, to: number): number {
    let hash = this.#seed;
    for (let i = from; i < to; i++) hash = Math.imul(hash ^ (source[i] ?? 0), 0x01000193);
    hash = Math.imul(hash ^ (hash >>> 15), 0x2c1b3c6d);
    hash = Math.imul(hash ^ (hash >>> 12), 0x297a2d39);
    // Signed: half of all others would be floating-point numbers to V8.
    return hash ^ (hash >>> 15);
  }
}
