import { undoneVersion } from "../bytes/errors.js";
import { Scratch } from "../bytes/scratch.js";
import type { PlacedPut } from "./change-memory.js";
import type { Database } from "../disk/database.js";
import { Entry, KEY_BYTES_MAX } from "./header-cache.js";
import { HeaderIndex } from "./header-index.js";
import { Predecessor } from "../record/predecessor.js";
import type { ValuePlace } from "./key-value-list.js";
import type { ScannedKey } from "./latest-scan.js";
import type { NextVersion } from "../record/predecessor.js";
import { ROOT_NUMBERS_MAX, decodeRecord, encodeHeader, headerBytesMax } from "../record/record.js";
import { LATEST, LATEST_PREFIX_BYTES } from "../record/record-keys.js";
import { copyBytes } from "../tables/entries.js";
import type { Memtables } from "./memtable.js";
import type { ValueSlabs } from "./value-slabs.js";
import { isDeletion } from "../record/version.js";
import type { CheckpointMarks, Version } from "../record/version.js";

/** A key and its header are assembled here for the index. */
const SCRATCH = Buffer.alloc(KEY_BYTES_MAX + headerBytesMax(ROOT_NUMBERS_MAX));
/** A key that the index lacks is assembled here for the memtables, and the key of its record for the tables. */
const KEY = new Scratch();
const RECORD_KEY = new Scratch();
/** A numbered key, as that of a stream's chunk, ends with a zero byte and 16 digits. */
const NUMBER_BYTES = 17;
const NO_SLOT = 0;
const NO_PLACE = { slab: 0, start: 0 };

/**
 * Finds the latest version of each key: in memory, or else in the tables.
 *
 * The index has the headers of as many keys as fit, and the slabs have the values that were written or read
 * last. An entry of the index is always its key's latest version. If the index has lost a version that is not
 * flushed yet, every miss searches the memtables before the tables. So an older version is never taken for
 * the latest.
 *
 * The exception is a numbered key that is put as a new one: the index is not even asked. Such keys come by the
 * million and are seldom looked up, and an entry would cost each as much as the rest of its put. While one of
 * them is not flushed, a miss of a numbered key searches the memtables too. The index may still have a
 * collected deletion of such a key, so a flushed deletion of a numbered key counts as a miss.
 */
export class LatestVersions {
  readonly #database: Database;
  readonly #memtables: Memtables;
  /** Versions that were loaded for the next entry of the log. They are not evicted until `release`. */
  readonly #held = new Map<string, Version>();
  readonly #index: HeaderIndex;
  readonly #slabs: ValueSlabs;
  readonly #entry = new Entry();
  /** The result of `lookUpBefore`. */
  readonly before = new Predecessor();
  readonly #header = new Predecessor();
  #slotBefore: number | null = null;
  /** Whether the index is to leave out the version that `add` gets next. */
  #leavesOut = false;
  /** The revision of the last version that was left out. */
  #leftOutRevision = 0;

  constructor(
    database: Database,
    { headerBytesMax: indexBytesMax }: { readonly headerBytesMax: number },
    { slabs, memtables }: { readonly slabs: ValueSlabs; readonly memtables: Memtables },
  ) {
    this.#database = database;
    this.#index = new HeaderIndex(indexBytesMax, database.location);
    this.#slabs = slabs;
    this.#memtables = memtables;
  }

  /** The size of the slabs of values, dead space included. */
  get bytes(): number {
    return this.#slabs.bytes;
  }

  /** The size of the index. */
  get headerBytes(): number {
    return this.#index.bytes;
  }

  /** The latest version of a key, a deletion included; null when it never had one. */
  get(key: Buffer): Version | null {
    const found = this.peek(key);
    if (found !== null && found.valueStart >= 0) {
      if (found.modRevision <= this.#memtables.flushedRevision && this.#isOld()) this.keep(found);
      return found;
    }
    const held = this.#heldOf(key);
    if (held !== null) return held;
    if (found !== null) return found;
    const read = this.#lookUp(key, 0, key.length);
    if (read !== null) this.keep(read);
    return read;
  }

  /** Reads the version that a change replaces into `before`. If the change is made, `add` must come next. */
  lookUpBefore(put: PlacedPut): void {
    const { keySource, keyFrom, keyTo } = put;
    const index = this.#index;
    const memtables = this.#memtables;
    const { before } = this;
    this.#slotBefore = null;
    this.#leavesOut = false;
    if (index.find(keySource, keyFrom, keyTo)) {
      index.readInto(before);
      if (memtables.keepsSlot(before.modRevision)) this.#slotBefore = index.slot;
      if (before.version > 0 || !this.#mayBeOutdated(keySource, keyFrom, keyTo)) return;
    }
    const found = this.#findUnindexed(put);
    if (found === null) {
      before.clear();
      return;
    }
    encodeHeader(found, SCRATCH, 0);
    before.read(SCRATCH, 0);
    if (memtables.keepsSlot(found.modRevision)) this.#slotBefore = memtables.slotOf(keyOf(put));
  }

  /** As `lookUpBefore`, for a key that no memtable or table has. */
  lookUpNew(put: PlacedPut): void {
    if (!isNumbered(put.keySource, put.keyFrom, put.keyTo)) {
      this.lookUpBefore(put);
      return;
    }
    this.before.clear();
    this.#slotBefore = null;
    this.#leavesOut = true;
  }

  /** Of a deletion that the index has just found: whether it may have been collected, and its key put as a new one since. */
  #mayBeOutdated(source: Uint8Array, from: number, to: number): boolean {
    return isNumbered(source, from, to) && this.#index.modRevision <= this.#memtables.flushedRevision;
  }

  /** The latest version of the key for which the index has just given nothing. */
  #findUnindexed(put: PlacedPut): Version | null {
    const { keySource, keyFrom, keyTo } = put;
    const index = this.#index;
    const memtables = this.#memtables;
    const isLost = index.lostRevision > memtables.flushedRevision;
    return (
      (isLost ? memtables.find(keyOf(put)) : null) ??
      // A key that is held has a version, so it cannot have been put as a new one since.
      (this.#held.size === 0 ? null : this.#heldOf(keyOf(put))) ??
      (this.#mayBeLeftOut(keySource, keyFrom, keyTo) ? memtables.find(keyOf(put)) : null) ??
      this.#lookUp(keySource, keyFrom, keyTo)
    );
  }

  #mayBeLeftOut(source: Uint8Array, from: number, to: number): boolean {
    return this.#leftOutRevision > this.#memtables.flushedRevision && isNumbered(source, from, to);
  }

  /**
   * Adds `next` as the latest version of the key of the last `lookUpBefore`. `Memtables.appended` locates its
   * bytes.
   */
  add(put: PlacedPut, next: NextVersion, marks: CheckpointMarks): void {
    const memtables = this.#memtables;
    const slot = memtables.add(put, this.before, next, marks, this.#slotBefore);
    if (this.#leavesOut) {
      this.#leftOutRevision = next.modRevision;
      return;
    }
    const { last, lastSlab } = memtables.appended;
    const entry = this.#entry;
    entry.source = last.bytes;
    entry.keyFrom = last.keyFrom;
    entry.headerFrom = last.headerFrom;
    entry.headerTo = last.valueFrom;
    entry.modRevision = next.modRevision;
    entry.slab = lastSlab;
    entry.valueStart = last.valueFrom;
    entry.valueBytes = last.to - last.valueFrom;
    entry.isEmpty = last.to === last.valueFrom;
    entry.slot = slot;
    this.#index.set(entry, next.modRevision);
  }

  /**
   * Keeps a key's latest version until `release`, so that applying a loaded entry reads no disk. It cannot go
   * stale: nothing else is applied in between, and the entry's own changes are found first, in the memtable.
   */
  hold(version: Version): void {
    this.#expectUpTo(version, this.#memtables.newest);
    this.#held.set(version.key, version);
  }

  /**
   * Holds the version of a scanned key, unless memory has what the entry needs: the header, and with
   * `withValue` the value.
   */
  holdFound(found: ScannedKey, withValue: boolean): void {
    if (found.isHeld) return;
    if (withValue || !this.#index.find(found.bytes, found.keyFrom, found.keyTo)) this.hold(found.latest);
  }

  release(): void {
    if (this.#held.size > 0) this.#held.clear();
  }

  /**
   * Looks in memory only. It finds every version that is not flushed, and others if they are cached, perhaps
   * without the value.
   */
  peek(key: Buffer): Version | null {
    const index = this.#index;
    const memtables = this.#memtables;
    if (index.find(key, 0, key.length)) {
      const found =
        memtables.at(index.modRevision, index.slot) ?? index.version(key.toString("latin1"), this.#slabs);
      if (!isDeletion(found) || !this.#mayBeOutdated(key, 0, key.length)) return found;
    }
    if (this.#mayBeLeftOut(key, 0, key.length)) return memtables.find(key);
    return index.lostRevision > memtables.flushedRevision ? memtables.find(key) : null;
  }

  /** The header of a key's latest version, if the index has it. It allocates nothing: the result is valid until the next call. */
  indexedHeader(key: Buffer): Pick<Predecessor, "lease" | "modRevision"> | null {
    if (!this.#index.find(key, 0, key.length)) return null;
    this.#index.readInto(this.#header);
    return this.#header;
  }

  /** The hash of the key in source[from, to), for `prefetch` and `findValue`. */
  hashOf(source: Buffer, from: number, to: number): number {
    return this.#index.hashOf(source, from, to);
  }

  /** Makes `findValue` fast for the keys of the first `count` hashes. */
  prefetch(hashes: Int32Array, count: number): void {
    this.#index.prefetch(hashes, count);
  }

  /**
   * Locates the value that the key in source[from, to) got at `modRevision`, if it is cached. The result is
   * valid until the next look-up.
   */
  findValue(source: Buffer, from: number, to: number, modRevision: number, hash: number): ValuePlace | null {
    const index = this.#index;
    if (!index.findHashed(source, from, to, hash) || index.modRevision !== modRevision) return null;
    return index.value(this.#slabs);
  }

  /**
   * Caches a flushed version that a range read, if it is still the latest. The range is ten times as fast the
   * next time.
   */
  keepValue(version: Version): void {
    if (version.key.length > KEY_BYTES_MAX) return;
    SCRATCH.write(version.key, 0, "latin1");
    const isKnown = this.#index.find(SCRATCH, 0, version.key.length);
    if (isKnown && this.#index.modRevision === version.modRevision) this.keep(version);
  }

  /** As `keep`, but not for a numbered key: whoever reads a long stream would fill the index with chunks that are read once. */
  keepScanned(version: Version): void {
    const { key } = version;
    if (key.length <= NUMBER_BYTES || key.charCodeAt(key.length - NUMBER_BYTES) !== 0) this.keep(version);
  }

  /** Caches a version, with its value if it has that. It must be flushed, and be the latest of its key. */
  keep(version: Version): void {
    const { key, modRevision, source, valueStart: from, valueEnd } = version;
    // The index takes no key of this length, so readers find it in the tables.
    if (key.length > KEY_BYTES_MAX) return;
    const entry = this.#entry;
    SCRATCH.write(key, 0, "latin1");
    entry.source = SCRATCH;
    entry.keyFrom = 0;
    entry.headerFrom = key.length;
    entry.headerTo = encodeHeader(version, SCRATCH, key.length);
    entry.modRevision = modRevision;
    entry.valueBytes = from < 0 ? 0 : valueEnd - from;
    entry.isEmpty = from === valueEnd;
    const { slab, start } = entry.valueBytes === 0 ? NO_PLACE : this.#slabs.copy(source, from, valueEnd);
    entry.slab = slab;
    entry.valueStart = start;
    entry.slot = NO_SLOT;
    this.#index.find(SCRATCH, 0, key.length);
    this.#index.set(entry, this.#memtables.newest);
  }

  /** Whether the value that `peek` found last will soon be evicted. */
  #isOld(): boolean {
    const { slab } = this.#index;
    return slab !== 0 && this.#slabs.isOld(slab);
  }

  #heldOf(key: Buffer): Version | null {
    return this.#held.size === 0 ? null : (this.#held.get(key.toString("latin1")) ?? null);
  }

  #lookUp(source: Uint8Array, from: number, to: number): Version | null {
    const recordKey = RECORD_KEY.take(LATEST_PREFIX_BYTES + to - from);
    recordKey[0] = LATEST;
    copyBytes(source, from, to, recordKey, LATEST_PREFIX_BYTES);
    const bytes = this.#database.getSync(recordKey);
    if (bytes === undefined) return null;
    const name = recordKey.toString("latin1", LATEST_PREFIX_BYTES);
    const version = decodeRecord(name, bytes, this.#database.location);
    this.#expectUpTo(version, this.#memtables.flushedRevision);
    return version;
  }

  /** A newer version is one that the return to the checkpoint missed. Nothing may be built on it (S13). */
  #expectUpTo({ key, modRevision }: Version, revision: number): void {
    if (modRevision > revision)
      throw undoneVersion(this.#database.location, Buffer.from(key, "latin1"), modRevision);
  }
}

/** The result is valid until the next call. */
function keyOf({ keySource, keyFrom, keyTo }: PlacedPut): Buffer {
  const key = KEY.take(keyTo - keyFrom);
  copyBytes(keySource, keyFrom, keyTo, key, 0);
  return key;
}

/** It looks at one byte only. A key that passes by chance costs a search, and gets the right answer. */
function isNumbered(source: Uint8Array, from: number, to: number): boolean {
  return to - from > NUMBER_BYTES && source[to - NUMBER_BYTES] === 0;
}
