import type { OwnPlace, ValuePlace } from "./key-value-list.js";
import { decodeRecord, markValueElsewhere, modRevisionOf } from "../record/record.js";
import type { ValueSlabs } from "./value-slabs.js";
import type { Version } from "../record/version.js";

/**
 * Places that a key can have, in two lines of a processor's cache, of which the first fills first. Where a third of all are taken, not one key in ten thousand finds its own all
 * taken; with half as many ways it is one in 200, and each of them makes the others of its part be looked for in order until it is settled.
 */
const WAYS = 16;
/** A place: the hash that belongs to it, and where its entry begins, see `#places`. */
const PLACE_WORDS = 2;
const BUCKET_WORDS = WAYS * PLACE_WORDS;
/** Longer ones are not kept: there are few, and each would push out many. */
export const KEY_BYTES_MAX = 1_024;
/** Bytes for which there is one place: three times as many places as entries that the ring holds, with keys of 16 bytes. */
const BYTES_PER_PLACE = 32;
/** A ring of this size goes round twice before numbers of 32 bits do. */
export const CACHE_BYTES_MAX = 2 ** 30;
/** The lower bits of a hash are the index's, see HeaderIndex. */
const BUCKET_BITS_FROM = 9;
const WORD_BYTES = Uint32Array.BYTES_PER_ELEMENT;
const WORD_SHIFT = 2;
/**
 * Words before the key: its length, and from HALF on the header's; room for key and header, and from HALF on where the value begins; the value's length; the
 * slot; the number of the slab, lower word first. A large value that is read is a slab of its own, and 2^32 of them come within weeks.
 */
const PREFIX_WORDS = 6;
const PREFIX_BYTES = PREFIX_WORDS * WORD_BYTES;
const ROOM_AT = 1;
const VALUE_BYTES_AT = 2;
const SLOT_AT = 3;
const SLAB_AT = 4;
/** The lowest bit of a place that leads to an entry: those begin at words. */
const TAKEN = 1;
const HALF = 16;
const LOWER = 0xffff;
const TWO_POW_32 = 2 ** 32;
/** A later header of the key may be longer by this much and still take the place of the one before. */
const SPARE_BYTES = 6;

/**
 * What is kept of a version: its key and its header, which lie behind one another, where its value lies in memory, and its place among the unsettled
 * ones. One object is filled again and again.
 */
export class Entry {
  source: Buffer = Buffer.alloc(0);
  keyFrom = 0;
  headerFrom = 0;
  headerTo = 0;
  modRevision = 0;
  /** The number of the slab that has the value; 0 for none. */
  slab = 0;
  valueStart = 0;
  valueBytes = 0;
  /** There is no value, or one without bytes: nobody need look for it. */
  isEmpty = true;
  slot = 0;
}

/** One object is filled again and again. */
const VALUE: OwnPlace = { source: Buffer.alloc(0), valueStart: 0, valueEnd: 0, isHeld: true };

/**
 * The latest versions of some of the keys as far as memory has them; a part of HeaderIndex, which hashes the keys.
 *
 * A ring of bytes, in which the oldest entry is overwritten, and a table of places in it. A key has a choice of a few places by its hash, so
 * nobody who chooses keys makes a look-up slow. Nothing in here is known to the garbage collector one by one.
 */
export class HeaderCache {
  /** Of both, the ring and the table. */
  readonly bytes: number;
  readonly #ring: Buffer;
  /** The same bytes: entries begin at words. */
  readonly #words: Uint32Array;
  /**
   * Of each place the hash, as an unsigned number, and where in the ring its entry begins, as if the ring had no end, with the lowest bit set; 0: none. Of that number 32 bits are kept: what was
   * written over is taken out each time that the ring goes round.
   */
  readonly #places: Uint32Array;
  readonly #buckets: number;
  readonly #directory: string;
  /** Where the next entry begins, as if the ring had no end. */
  #head: number;
  /** Where the ring was begun anew last, in the same count. */
  #lapStart: number;
  /** Of the ring, of entries that nothing leads to any more; counted until the ring is written over. */
  #deadBytes = 0;
  #lostRevision = 0;
  /** Of what was found last: where in `#places` it stands, -1 for nowhere, and where in the ring it is. */
  #place = -1;
  #at = 0;

  /** `directory` is named when an entry is damaged. `bytes` is at most CACHE_BYTES_MAX. */
  constructor(bytes: number, directory: string) {
    this.bytes = bytes;
    this.#buckets = Math.ceil(this.bytes / (WAYS * BYTES_PER_PLACE));
    const ringWords = Math.max(0, Math.floor(this.bytes / WORD_BYTES) - this.#buckets * BUCKET_WORDS);
    this.#places = new Uint32Array(this.#buckets * BUCKET_WORDS);
    this.#ring = Buffer.allocUnsafeSlow(ringWords * WORD_BYTES);
    this.#words = new Uint32Array(this.#ring.buffer, 0, ringWords);
    this.#directory = directory;
    this.#head = this.#ring.length;
    this.#lapStart = this.#ring.length;
  }

  /** Forgets everything. */
  clear(): void {
    this.#places.fill(0);
    this.#head = this.#ring.length;
    this.#lapStart = this.#ring.length;
    this.#deadBytes = 0;
    this.#lostRevision = 0;
    this.#place = -1;
  }

  /** A version above this one that was set here is still found here: none of them was pushed out, or found no room. */
  get lostRevision(): number {
    return this.#lostRevision;
  }

  /** The next `set` may come to the end of the ring for the first time: the last moment for `copyTo`. */
  isAboutToTurn({ keyFrom, headerFrom, headerTo }: Entry): boolean {
    if (headerFrom - keyFrom > KEY_BYTES_MAX) return false;
    const ringBytes = this.#ring.length;
    return this.#head < 2 * ringBytes && this.#head + bytesFor(headerTo - keyFrom) >= 2 * ringBytes;
  }

  /** At least half of the ring is of no use. */
  get isHalfDead(): boolean {
    return 2 * this.#deadBytes >= this.#ring.length;
  }

  /** Copies the entries into another one, which is empty: of more bytes, or of as many where this one is half dead. `newest` as in `set`. */
  copyTo(other: HeaderCache, newest: number): void {
    other.#lostRevision = this.#lostRevision;
    const ring = this.#ring;
    const places = this.#places;
    for (let place = 0; place < places.length; place += PLACE_WORDS) {
      const start = places[place + 1] ?? 0;
      if (!this.#isThere(start)) continue;
      const at = this.#atOf(start);
      const entryBytes = this.#entryBytes(at);
      const to = other.#take(entryBytes, newest);
      ring.copy(other.#ring, other.#atOf(to), at, at + entryBytes);
      other.#claim((places[place] ?? 0) | 0, to);
    }
  }

  /** Whether the key in source[from, to) is here. What was found is what those below are about, until the next `set`. */
  find(source: Uint8Array, from: number, to: number, hash: number): boolean {
    const first = this.#firstPlace(hash);
    const places = this.#places;
    for (let place = first; place < first + BUCKET_WORDS; place += PLACE_WORDS) {
      if (((places[place] ?? 0) | 0) !== hash) continue;
      const start = places[place + 1] ?? 0;
      if (!this.#isThere(start)) continue;
      const at = this.#atOf(start);
      if (!this.#isOf(at, source, from, to)) continue;
      this.#place = place;
      this.#at = at;
      return true;
    }
    this.#place = -1;
    return false;
  }

  /** The bytes in which the header of what was found begins at `headerFrom`, until the next `set`. */
  get ring(): Buffer {
    return this.#ring;
  }

  get headerFrom(): number {
    return this.#at + PREFIX_BYTES + (this.#word(this.#at, 0) & LOWER);
  }

  get modRevision(): number {
    return modRevisionOf(this.#ring, this.headerFrom);
  }

  get slot(): number {
    return this.#word(this.#at, SLOT_AT);
  }

  get slab(): number {
    const high = this.#word(this.#at, SLAB_AT + 1);
    const low = this.#word(this.#at, SLAB_AT);
    return high === 0 ? low : high * TWO_POW_32 + low;
  }

  /** What the last `set` of the key put here, with its value while that is in memory. */
  version(name: string, slabs: ValueSlabs): Version {
    const from = this.headerFrom;
    const to = from + (this.#word(this.#at, 0) >>> HALF);
    const version = decodeRecord(name, this.#ring, this.#directory, from, to);
    const value = this.value(slabs);
    if (value === null) return version;
    version.source = value.source;
    version.valueStart = value.valueStart;
    version.valueEnd = value.valueEnd;
    return version;
  }

  /** The value of what was found, see there, until the next call; null when it is not in memory. */
  value(slabs: ValueSlabs): ValuePlace | null {
    const source = slabs.get(this.slab);
    if (source === undefined) return null;
    VALUE.source = source;
    VALUE.valueStart = this.#word(this.#at, ROOM_AT) >>> HALF;
    VALUE.valueEnd = VALUE.valueStart + this.#word(this.#at, VALUE_BYTES_AT);
    return VALUE;
  }

  /** Keeps what `entry` says of the key that `find` was told last. `newest` is the newest revision that was set anywhere. */
  set(entry: Entry, hash: number, newest: number): void {
    const { keyFrom, headerFrom, headerTo } = entry;
    const bytes = headerTo - keyFrom;
    if (this.#place >= 0) {
      if (bytes <= (this.#word(this.#at, ROOM_AT) & LOWER)) {
        this.#fill(this.#at, entry, headerFrom);
        return;
      }
      this.#deadBytes += this.#entryBytes(this.#at);
      this.#places[this.#place + 1] = 0;
    }
    const entryBytes = bytesFor(bytes);
    if (headerFrom - keyFrom > KEY_BYTES_MAX || entryBytes > this.#ring.length) {
      this.#lost(entry.modRevision);
      return;
    }
    const start = this.#take(entryBytes, newest);
    this.#claim(hash, start);
    const at = this.#atOf(start);
    this.#words[(at >>> WORD_SHIFT) + ROOM_AT] = entryBytes - PREFIX_BYTES;
    this.#fill(at, entry, keyFrom);
  }

  /** Writes the key when `from` is where that begins, or the header alone. */
  #fill(at: number, entry: Entry, from: number): void {
    const { source, keyFrom, headerFrom, headerTo, slab, valueStart, valueBytes, slot } = entry;
    const ring = this.#ring;
    const words = this.#words;
    const word = at >>> WORD_SHIFT;
    words[word] = (headerFrom - keyFrom) | ((headerTo - headerFrom) << HALF);
    const room = (words[word + ROOM_AT] ?? 0) & LOWER;
    words[word + ROOM_AT] = room | ((valueBytes === 0 ? 0 : valueStart) << HALF);
    words[word + VALUE_BYTES_AT] = valueBytes;
    words[word + SLOT_AT] = slot;
    words[word + SLAB_AT] = slab;
    words[word + SLAB_AT + 1] = slab < TWO_POW_32 ? 0 : slab / TWO_POW_32;
    const moved = at + PREFIX_BYTES - keyFrom;
    for (let i = from; i < headerTo; i++) ring[moved + i] = source[i] ?? 0;
    if (!entry.isEmpty) markValueElsewhere(ring, moved + headerFrom);
  }

  /** The entry at `at` is of the key in source[from, to). */
  #isOf(at: number, source: Uint8Array, from: number, to: number): boolean {
    const ring = this.#ring;
    if ((this.#word(at, 0) & LOWER) !== to - from) return false;
    const moved = at + PREFIX_BYTES - from;
    for (let i = from; i < to; i++) if (ring[moved + i] !== source[i]) return false;
    return true;
  }

  #word(at: number, number: number): number {
    return this.#words[(at >>> WORD_SHIFT) + number] ?? 0;
  }

  /** Leads to what begins at `start`: from a free place, or from the one whose entry would go first. */
  #claim(hash: number, start: number): void {
    const first = this.#firstPlace(hash);
    const places = this.#places;
    let [oldest, oldestAge] = [first, -1];
    for (let place = first; place < first + BUCKET_WORDS; place += PLACE_WORDS) {
      const before = places[place + 1] ?? 0;
      const age = this.#isThere(before) ? this.#ageOf(before) : Infinity;
      if (age > oldestAge) [oldest, oldestAge] = [place, age];
    }
    if (oldestAge < Infinity) {
      const at = this.#atOf(places[oldest + 1] ?? 0);
      this.#deadBytes += this.#entryBytes(at);
      this.#lost(modRevisionOf(this.#ring, at + PREFIX_BYTES + (this.#word(at, 0) & LOWER)));
    }
    places[oldest] = hash;
    places[oldest + 1] = start | TAKEN;
  }

  #firstPlace(hash: number): number {
    return ((hash >>> BUCKET_BITS_FROM) % this.#buckets) * BUCKET_WORDS;
  }

  /** Nothing was written over what begins there. */
  #isThere(start: number): boolean {
    return start !== 0 && this.#ageOf(start) < this.#ring.length;
  }

  /** How far behind the head it begins. */
  #ageOf(start: number): number {
    return (this.#head - (start & ~TAKEN)) >>> 0;
  }

  /** Where in the ring that is which begins at `start` and is there. */
  #atOf(start: number): number {
    const at = ((start & ~TAKEN) - this.#lapStart) | 0;
    return at < 0 ? at + this.#ring.length : at;
  }

  /** What the entry at `at` takes of the ring. */
  #entryBytes(at: number): number {
    return PREFIX_BYTES + (this.#word(at, ROOM_AT) & LOWER);
  }

  /** Room in the ring, in one piece. */
  #take(bytes: number, newest: number): number {
    const ringBytes = this.#ring.length;
    const left = this.#lapStart + ringBytes - this.#head;
    if (left < bytes) {
      this.#head += left;
      this.#lapStart = this.#head;
      this.#forgetOverwritten();
    }
    const start = this.#head;
    this.#head = start + bytes;
    // Written over what was there, or come up to it, which is gone then as well: nobody looks what that was.
    if (this.#head >= 2 * ringBytes) this.#lost(newest);
    return start;
  }

  #forgetOverwritten(): void {
    const places = this.#places;
    for (let place = 0; place < places.length; place += PLACE_WORDS)
      if (!this.#isThere(places[place + 1] ?? 0)) places[place + 1] = 0;
  }

  #lost(revision: number): void {
    if (revision > this.#lostRevision) this.#lostRevision = revision;
  }
}

/** Of an entry whose key and header take so many. */
function bytesFor(bytes: number): number {
  return PREFIX_BYTES + aligned(bytes + SPARE_BYTES);
}

function aligned(bytes: number): number {
  return Math.ceil(bytes / WORD_BYTES) * WORD_BYTES;
}
