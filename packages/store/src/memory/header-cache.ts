import {
  KEY_BYTES_MAX,
  PREFIX_BYTES,
  CAPACITY_AT,
  SLAB_AT,
  SLOT_AT,
  VALUE_BYTES_AT,
  WORD_BYTES,
  bytesOf,
} from "./header-entry.js";
import type { Entry } from "./header-entry.js";
import type { MutableValueRef, ValueRef } from "./key-value-list.js";
import { DELETED, decodeRecord, markValueElsewhere, modRevisionOf } from "../record/record.js";
import { markUnstamped } from "../record/stamp.js";
import type { ValueSlabs } from "./value-slabs.js";
import type { Version } from "../record/version.js";

/**
 * The number of cells per hash bucket. Adding a key to a full bucket evicts another key. Evictions are costly: once an
 * unflushed key is evicted, every cache miss must also search the memtables until the next flush. With 16 cells, fewer
 * than 1 in 10,000 keys cause an eviction. With 8 cells, 1 in 200 would.
 */
const WAYS = 16;
/** A cell has two words: the key's hash and the position of its entry (see `#cells`). */
const CELL_WORDS = 2;
const BUCKET_WORDS = WAYS * CELL_WORDS;
/** The table has one cell per this many bytes of cache. With 16-byte keys, a third of the cells are in use. */
const BYTES_PER_CELL = 32;
/** The ring buffer's share of the cache's memory. The hash table takes the rest. */
export const RING_SHARE = 1 - (CELL_WORDS * WORD_BYTES) / BYTES_PER_CELL;
/** `dropDeletions` scans the table only once deletions fill this share of the ring. */
const DELETIONS_SHARE = 1 / 4;
/** Positions in the ring are 32-bit byte counters. This limit keeps two full laps of the ring within their range. */
export const CACHE_BYTES_MAX = 2 ** 30;
/** `HeaderIndex` uses the low bits of a hash to choose the cache, so the bucket is chosen by the higher bits. */
const BUCKET_BITS_FROM = 9;
const WORD_SHIFT = 2;
/** Entries are word-aligned, so the lowest bit of a position can mark its cell as occupied. */
const TAKEN = 1;
const HALF_BITS = 16;
const LOW_HALF = 0xffff;
const TWO_POW_32 = 2 ** 32;

/** Every call of `value` returns this one object, so that a scan allocates nothing. */
const VALUE: MutableValueRef = { source: Buffer.alloc(0), valueStart: 0, valueEnd: 0, isHeld: true };

/**
 * Caches the header of the latest version for one partition of the keys. `HeaderIndex` hashes the keys and spreads them
 * over many such caches.
 *
 * Entries are appended to a ring buffer, overwriting the oldest entries, and are found through a hash table. A lookup
 * examines only one bucket, so colliding keys cannot make it slow. The ring and the table are typed arrays, which the
 * garbage collector does not traverse.
 *
 * A *header* is a version's record without its value. The value is cached apart, in a numbered buffer called a *slab*.
 * An entry is six 32-bit words, followed by the key and the header (header-entry.ts):
 *
 *     word 0          lengths of the key (low half) and of the header (high half)
 *     CAPACITY_AT     bytes reserved for key and header (low), and the value's offset in its slab (high)
 *     VALUE_BYTES_AT  length of the value
 *     SLOT_AT         the key's place in its memtable, its *slot*
 *     SLAB_AT         number of the slab, in two words
 *
 * An entry has two addresses. `at` is its offset within the ring. Its *position* keeps growing from lap to lap, so an
 * entry has been overwritten once its position is a whole lap behind `#head`. Until then it is *live*.
 *
 * The cache works like a cursor. `find` selects a key, the getters describe its entry, and `set` replaces or adds it.
 */
export class HeaderCache {
  /** The size of the ring and the table together. */
  readonly bytes: number;
  readonly #ring: Buffer;
  readonly #words: Uint32Array;
  /**
   * The hash table. A cell holds a key's hash and its entry's position with the `TAKEN` bit set. A free cell has
   * position 0. Positions are stored modulo 2^32.
   *
   * Because positions repeat every 2^32 bytes, the cell of an overwritten entry could eventually look valid again. Such
   * cells are therefore freed each time the ring wraps.
   */
  readonly #cells: Uint32Array;
  readonly #buckets: number;
  readonly #directory: string;
  /** The position of the next entry. It starts at the ring's size, so the first lap ends at twice that size. */
  #head: number;
  /** The position at which the ring last wrapped. */
  #lapStart: number;
  #liveBytes = 0;
  #valueBytes = 0;
  /** An upper bound on the size of the entries that are deletions. */
  #deletionBytes = 0;
  #lostRevision = 0;
  /** The result of the last `find`: its index in `#cells` (-1 for a miss) and its offset in the ring. */
  #foundCell = -1;
  #foundAt = 0;

  /** `bytes` is at most CACHE_BYTES_MAX. `directory` is used in error messages. */
  constructor(bytes: number, directory: string) {
    this.bytes = bytes;
    this.#buckets = Math.ceil(this.bytes / (WAYS * BYTES_PER_CELL));
    const ringWords = Math.max(0, Math.floor(this.bytes / WORD_BYTES) - this.#buckets * BUCKET_WORDS);
    this.#cells = new Uint32Array(this.#buckets * BUCKET_WORDS);
    this.#ring = Buffer.allocUnsafeSlow(ringWords * WORD_BYTES);
    this.#words = new Uint32Array(this.#ring.buffer, 0, ringWords);
    this.#directory = directory;
    this.#head = this.#ring.length;
    this.#lapStart = this.#ring.length;
  }

  clear(): void {
    this.#cells.fill(0);
    this.#head = this.#ring.length;
    this.#lapStart = this.#ring.length;
    this.#liveBytes = 0;
    this.#valueBytes = 0;
    this.#deletionBytes = 0;
    this.#lostRevision = 0;
    this.#foundCell = -1;
  }

  /** No evicted or rejected entry had a higher revision. Every latest version above this revision is still cached. */
  get lostRevision(): number {
    return this.#lostRevision;
  }

  /** Returns true if storing the entry would wrap the ring for the first time and start overwriting entries. */
  isAboutToWrap(entry: Entry): boolean {
    if (entry.headerFrom - entry.keyFrom > KEY_BYTES_MAX) return false;
    const ringBytes = this.#ring.length;
    return this.#head < 2 * ringBytes && this.#head + bytesOf(entry) >= 2 * ringBytes;
  }

  /** The total size of all entries in the hash table. Overwritten entries count until the next `dropDeletions`. */
  get liveBytes(): number {
    return this.#liveBytes;
  }

  /** The total size of the live entries' values. A value that was never in the value cache counts as 0. */
  get valueBytes(): number {
    return this.#valueBytes;
  }

  /**
   * If deletions fill more than DELETIONS_SHARE of the ring, drops those at or below `flushedRevision` and returns
   * true. This does not raise `lostRevision`, because the tables on disk have those deletions (S15).
   */
  dropDeletions(flushedRevision: number): boolean {
    if (this.#deletionBytes <= DELETIONS_SHARE * this.#ring.length) return false;
    const ring = this.#ring;
    const cells = this.#cells;
    this.#liveBytes = 0;
    this.#valueBytes = 0;
    this.#deletionBytes = 0;
    for (let cell = 0; cell < cells.length; cell += CELL_WORDS) {
      const position = this.#positionIn(cell);
      if (!this.#isLive(position)) continue;
      const at = this.#offsetOf(position);
      const headerFrom = this.#headerAt(at);
      if (isDeletionAt(ring, headerFrom)) {
        if (modRevisionOf(ring, headerFrom) <= flushedRevision) {
          cells[cell + 1] = 0;
          continue;
        }
        this.#deletionBytes += this.#entryBytes(at);
      }
      this.#adjustTotals(at, 1);
    }
    return true;
  }

  /** Copies the live entries into an empty cache, to resize or to drop dead entries. See `set` for `newest`. */
  copyTo(other: HeaderCache, newest: number): void {
    other.#lostRevision = this.#lostRevision;
    other.#deletionBytes = this.#deletionBytes;
    const ring = this.#ring;
    const cells = this.#cells;
    for (let cell = 0; cell < cells.length; cell += CELL_WORDS) {
      const position = this.#positionIn(cell);
      if (!this.#isLive(position)) continue;
      const at = this.#offsetOf(position);
      const entryBytes = this.#entryBytes(at);
      const to = other.#allocate(entryBytes, newest);
      ring.copy(other.#ring, other.#offsetOf(to), at, at + entryBytes);
      other.#claimCell(this.#hashIn(cell), to);
      other.#adjustTotals(other.#offsetOf(to), 1);
    }
  }

  /** Looks up the key in source[from, to). The getters below describe its entry until the next `set`. */
  find(source: Uint8Array, from: number, to: number, hash: number): boolean {
    const first = this.#firstCell(hash);
    for (let cell = first; cell < first + BUCKET_WORDS; cell += CELL_WORDS) {
      if (this.#hashIn(cell) !== hash) continue;
      const position = this.#positionIn(cell);
      if (!this.#isLive(position)) continue;
      const at = this.#offsetOf(position);
      if (!this.#hasKey(at, source, from, to)) continue;
      this.#foundCell = cell;
      this.#foundAt = at;
      return true;
    }
    this.#foundCell = -1;
    return false;
  }

  /** The buffer that holds the found entry's header at `headerFrom`. It is valid until the next `set`. */
  get ring(): Buffer {
    return this.#ring;
  }

  get headerFrom(): number {
    return this.#headerAt(this.#foundAt);
  }

  get modRevision(): number {
    return modRevisionOf(this.#ring, this.headerFrom);
  }

  get slot(): number {
    return this.#word(this.#foundAt, SLOT_AT);
  }

  get slab(): number {
    const high = this.#word(this.#foundAt, SLAB_AT + 1);
    const low = this.#word(this.#foundAt, SLAB_AT);
    return high === 0 ? low : high * TWO_POW_32 + low;
  }

  /** Decodes the found entry. The result includes the value only if the value is still in memory. */
  version(name: string, slabs: ValueSlabs): Version {
    const from = this.headerFrom;
    const to = from + this.#headerBytes(this.#foundAt);
    const version = decodeRecord(name, this.#ring, this.#directory, from, to);
    const value = this.value(slabs);
    version.omittedBytes = this.#word(this.#foundAt, VALUE_BYTES_AT);
    if (value === null) return version;
    version.source = value.source;
    version.valueStart = value.valueStart;
    version.valueEnd = value.valueEnd;
    return version;
  }

  /** Returns the found entry's value, or null if it is not in memory. The next call overwrites the result. */
  value(slabs: ValueSlabs): ValueRef | null {
    const source = slabs.get(this.slab);
    if (source === undefined) return null;
    VALUE.source = source;
    VALUE.valueStart = this.#valueStart(this.#foundAt);
    VALUE.valueEnd = VALUE.valueStart + this.#word(this.#foundAt, VALUE_BYTES_AT);
    return VALUE;
  }

  /**
   * Stores `entry` for the key of the last `find`. `newest` is the newest revision set in any cache. It becomes
   * `lostRevision` if this call may overwrite other entries.
   */
  set(entry: Entry, hash: number, newest: number): void {
    if (this.#foundCell >= 0) {
      const fitsInPlace = entry.headerTo - entry.keyFrom <= this.#capacity(this.#foundAt);
      if (fitsInPlace) {
        this.#overwriteFound(entry);
        return;
      }
      this.#adjustTotals(this.#foundAt, -1);
      this.#cells[this.#foundCell + 1] = 0;
    }
    this.#append(entry, hash, newest);
  }

  #overwriteFound(entry: Entry): void {
    const isDeletion = isDeletionAt(entry.source, entry.headerFrom);
    if (isDeletion) this.#deletionBytes += this.#entryBytes(this.#foundAt);
    this.#valueBytes += entry.valueBytes - this.#word(this.#foundAt, VALUE_BYTES_AT);
    this.#fill(this.#foundAt, entry, entry.headerFrom);
  }

  #append(entry: Entry, hash: number, newest: number): void {
    const { keyFrom, headerFrom } = entry;
    const isDeletion = isDeletionAt(entry.source, headerFrom);
    const entryBytes = bytesOf(entry);
    if (headerFrom - keyFrom > KEY_BYTES_MAX || entryBytes > this.#ring.length) {
      this.#raiseLostRevision(entry.modRevision);
      return;
    }
    const position = this.#allocate(entryBytes, newest);
    this.#claimCell(hash, position);
    const at = this.#offsetOf(position);
    this.#words[(at >>> WORD_SHIFT) + CAPACITY_AT] = entryBytes - PREFIX_BYTES;
    this.#fill(at, entry, keyFrom);
    this.#adjustTotals(at, 1);
    if (isDeletion) this.#deletionBytes += entryBytes;
  }

  /** Adds the entry at `at` to `liveBytes` and `valueBytes`, or subtracts it. */
  #adjustTotals(at: number, sign: 1 | -1): void {
    this.#liveBytes += sign * this.#entryBytes(at);
    this.#valueBytes += sign * this.#word(at, VALUE_BYTES_AT);
  }

  // The ring's entries.

  /** Writes the entry at `at`. The bytes are copied starting at `from`, which lets an update skip the key. */
  #fill(at: number, entry: Entry, from: number): void {
    const { source, keyFrom, headerFrom, headerTo, slab, valueStart, valueBytes, slot } = entry;
    const ring = this.#ring;
    const words = this.#words;
    const word = at >>> WORD_SHIFT;
    words[word] = (headerFrom - keyFrom) | ((headerTo - headerFrom) << HALF_BITS);
    words[word + CAPACITY_AT] = this.#capacity(at) | ((valueBytes === 0 ? 0 : valueStart) << HALF_BITS);
    words[word + VALUE_BYTES_AT] = valueBytes;
    words[word + SLOT_AT] = slot;
    words[word + SLAB_AT] = slab;
    words[word + SLAB_AT + 1] = slab < TWO_POW_32 ? 0 : slab / TWO_POW_32;
    const shift = at + PREFIX_BYTES - keyFrom;
    for (let i = from; i < headerTo; i++) ring[shift + i] = source[i] ?? 0;
    // The copied flags describe the whole record, whereas the cache has neither its stamp nor its value.
    markUnstamped(ring, shift + headerFrom);
    if (!entry.isEmpty) markValueElsewhere(ring, shift + headerFrom);
  }

  #hasKey(at: number, source: Uint8Array, from: number, to: number): boolean {
    const ring = this.#ring;
    if (this.#keyBytes(at) !== to - from) return false;
    const shift = at + PREFIX_BYTES - from;
    for (let i = from; i < to; i++) if (ring[shift + i] !== source[i]) return false;
    return true;
  }

  #word(at: number, number: number): number {
    return this.#words[(at >>> WORD_SHIFT) + number] ?? 0;
  }

  #keyBytes(at: number): number {
    return this.#word(at, 0) & LOW_HALF;
  }

  #headerBytes(at: number): number {
    return this.#word(at, 0) >>> HALF_BITS;
  }

  #capacity(at: number): number {
    return this.#word(at, CAPACITY_AT) & LOW_HALF;
  }

  #valueStart(at: number): number {
    return this.#word(at, CAPACITY_AT) >>> HALF_BITS;
  }

  #headerAt(at: number): number {
    return at + PREFIX_BYTES + this.#keyBytes(at);
  }

  #entryBytes(at: number): number {
    return PREFIX_BYTES + this.#capacity(at);
  }

  // The hash table's cells.

  #hashIn(cell: number): number {
    return (this.#cells[cell] ?? 0) | 0;
  }

  #positionIn(cell: number): number {
    return this.#cells[cell + 1] ?? 0;
  }

  /** Points a cell of the hash's bucket to `position`. A full bucket evicts its oldest entry. */
  #claimCell(hash: number, position: number): void {
    const first = this.#firstCell(hash);
    let oldest = first;
    let oldestAge = -1;
    for (let cell = first; cell < first + BUCKET_WORDS; cell += CELL_WORDS) {
      const occupant = this.#positionIn(cell);
      // A free cell counts as older than any entry, so it is taken first.
      const age = this.#isLive(occupant) ? this.#ageOf(occupant) : Infinity;
      if (age <= oldestAge) continue;
      oldest = cell;
      oldestAge = age;
    }
    const isBucketFull = oldestAge < Infinity;
    if (isBucketFull) {
      const at = this.#offsetOf(this.#positionIn(oldest));
      this.#adjustTotals(at, -1);
      this.#raiseLostRevision(modRevisionOf(this.#ring, this.#headerAt(at)));
    }
    this.#cells[oldest] = hash;
    this.#cells[oldest + 1] = position | TAKEN;
  }

  #firstCell(hash: number): number {
    return ((hash >>> BUCKET_BITS_FROM) % this.#buckets) * BUCKET_WORDS;
  }

  // Positions in the ring.

  /** Whether the position belongs to an entry that has not been overwritten. */
  #isLive(position: number): boolean {
    return position !== 0 && this.#ageOf(position) < this.#ring.length;
  }

  /** The distance in bytes from the position to the head. */
  #ageOf(position: number): number {
    return (this.#head - (position & ~TAKEN)) >>> 0;
  }

  /** Converts the position of a live entry into its offset in the ring. */
  #offsetOf(position: number): number {
    // The difference is negative for an entry of the previous lap. `| 0` keeps it right when positions pass 2^32.
    const at = ((position & ~TAKEN) - this.#lapStart) | 0;
    return at < 0 ? at + this.#ring.length : at;
  }

  /** Allocates contiguous space in the ring, and returns its position. */
  #allocate(bytes: number, newest: number): number {
    const ringBytes = this.#ring.length;
    const bytesLeft = this.#lapStart + ringBytes - this.#head;
    if (bytesLeft < bytes) {
      this.#head += bytesLeft;
      this.#lapStart = this.#head;
      this.#forgetOverwritten();
    }
    const position = this.#head;
    this.#head = position + bytes;
    // Once the ring has wrapped, each new entry overwrites old ones. This method does not read their revisions, so it
    // raises `lostRevision` to `newest`, the highest revision that they could have.
    if (this.#head >= 2 * ringBytes) this.#raiseLostRevision(newest);
    return position;
  }

  #forgetOverwritten(): void {
    const cells = this.#cells;
    for (let cell = 0; cell < cells.length; cell += CELL_WORDS)
      if (!this.#isLive(this.#positionIn(cell))) cells[cell + 1] = 0;
  }

  #raiseLostRevision(revision: number): void {
    if (revision > this.#lostRevision) this.#lostRevision = revision;
  }
}

function isDeletionAt(bytes: Buffer, headerFrom: number): boolean {
  return ((bytes[headerFrom] ?? 0) & DELETED) !== 0;
}
