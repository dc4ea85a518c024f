import { nextTurn, performance } from "@raftkv/base/timers";
import { undoneVersion } from "../bytes/errors.js";
import { Scratch } from "../bytes/scratch.js";
import type { PlacedPut } from "./change-memory.js";
import type { Database } from "../disk/database.js";
import { Entry, KEY_BYTES_MAX } from "./header-entry.js";
import { HeaderIndex } from "./header-index.js";
import { Predecessor } from "../record/predecessor.js";
import type { ValueRef } from "./key-value-list.js";
import type { NextVersion } from "../record/predecessor.js";
import { ROOT_NUMBERS_MAX, decodeRecord, encodeHeader, headerBytesMax } from "../record/record.js";
import { LATEST, LATEST_PREFIX_BYTES } from "../record/record-keys.js";
import { endBeforeStamp } from "../record/stamp.js";
import { copyBytes } from "../tables/entries.js";
import type { Memtables } from "./memtable.js";
import type { ValueSlabs } from "./value-slabs.js";
import { isDeletion } from "../record/version.js";
import type { CheckpointMarks, Version } from "../record/version.js";
import type { ScannedKey } from "./scanned-key.js";

/** A key and its header are assembled here for the index. */
const SCRATCH = Buffer.alloc(KEY_BYTES_MAX + headerBytesMax(ROOT_NUMBERS_MAX));
/** Scratch buffers for looking up a key in the memtables and in the tables after an index miss. */
const KEY = new Scratch();
const RECORD_KEY = new Scratch();
/** A numbered key, such as the key of a stream chunk, ends with a zero byte and 16 digits. */
const NUMBER_BYTES = 17;
/** The time that `shrink` may use per event-loop turn (C5). */
const SHRINKING_TURN_MS = 2;
/**
 * The value cache may grow to this multiple of the live data's size. The cache also holds overwritten values, and it
 * evicts by age, so it needs spare capacity to keep the live ones. At this size it evicts about 1 in 3,000 live values.
 */
const CACHED_PER_HELD_BYTE = 8;
const NO_SLOT = 0;
const NO_SLAB = { slab: 0, start: 0 };

/**
 * Finds the latest version of each key, in memory if possible and otherwise in the tables on disk. There are four
 * places to look:
 *   - The *index* caches record headers by key, and the slabs (large buffers) cache recent values. An index entry is
 *     its key's latest version, with one exception for numbered keys (see below).
 *   - The *memtables* have every version above their `flushedRevision`. An index entry leads straight to the key's
 *     *slot* there. Without one the memtables must be searched, which an index miss normally skips. Once the index has
 *     evicted an unflushed version, misses search them until that version is flushed.
 *   - The *preloaded* versions were read ahead for the next log entry (see `hold`).
 *   - The *tables* have the versions that were flushed.
 *
 * A write is two calls with no other lookup in between. `lookUpBefore` or `lookUpNew` finds the version to replace, and
 * leaves its findings in `before`, `#slotBefore`, `#leavesOut` and the index's cursor. `add` then uses them.
 *
 * Numbered keys, such as stream chunks, are many and rarely read, and indexing would double the cost of their puts. The
 * index therefore skips `putNew` of a numbered key, and the deletion of a numbered key that is not already indexed.
 * Lookups of numbered keys make up for this in two ways:
 *   - Until a skipped write is flushed, an index miss also searches the memtables.
 *   - An index entry that shows a flushed deletion is treated as a miss, because `putNew` may have created the key
 *     again without updating the entry.
 */
export class LatestVersions {
  readonly #database: Database;
  readonly #memtables: Memtables;
  /** Versions that were preloaded for the next log entry. They are kept until `release`. */
  readonly #preloaded = new Map<string, Version>();
  /**
   * The index works like a cursor: its `modRevision`, `slot`, `readInto` and `set` refer to the key of its last `find`.
   * Its `lostRevision` shows whether it has evicted an unflushed version.
   */
  readonly #index: HeaderIndex;
  readonly #slabs: ValueSlabs;
  readonly #entry = new Entry();
  /** The result of `lookUpBefore`. Its `version` is 0 if the key is deleted or has never existed. */
  readonly before = new Predecessor();
  readonly #header = new Predecessor();
  /** The key's slot in the active memtable, for the next `add` to reuse. Null if the key has none. */
  #slotBefore: number | null = null;
  /**
   * The kind of version that the next `add` leaves out of the index: "any" for a new numbered key, "deletion" for a
   * numbered key that missed the index, and otherwise "none".
   */
  #leavesOut: "none" | "deletion" | "any" = "none";
  /** The revision of the last version that bypassed the index. */
  #leftOutRevision = 0;

  constructor(
    database: Database,
    { headerBytesMax: indexBytesMax }: { readonly headerBytesMax: number },
    { slabs, memtables }: { readonly slabs: ValueSlabs; readonly memtables: Memtables },
  ) {
    this.#database = database;
    this.#index = new HeaderIndex(indexBytesMax, database.location, memtables.flushedRevision);
    this.#slabs = slabs;
    this.#memtables = memtables;
  }

  /** The size of the value slabs, including dead space. */
  get bytes(): number {
    return this.#slabs.bytes;
  }

  get headerBytes(): number {
    return this.#index.bytes;
  }

  /** Returns the key's latest version, which may be a deletion, or null if it has none. */
  get(key: Buffer): Version | null {
    const cachedVersion = this.peek(key);
    // A negative `valueStart` means that only the header is cached.
    if (cachedVersion !== null && cachedVersion.valueStart >= 0) {
      // A value that is still being read is copied to a new slab before its old slab is evicted.
      if (cachedVersion.modRevision <= this.#memtables.flushedRevision && this.#isValueAgeing())
        this.keep(cachedVersion);
      return cachedVersion;
    }
    const preloadedVersion = this.#preloadedOf(key);
    if (preloadedVersion !== null) return preloadedVersion;
    if (cachedVersion !== null) return cachedVersion;
    const storedVersion = this.#readFromTables(key, 0, key.length);
    if (storedVersion !== null) this.keep(storedVersion);
    return storedVersion;
  }

  /** Loads the version that a change would replace into `before`. To make the change, call `add` next. */
  lookUpBefore(put: PlacedPut): void {
    const { keySource, keyFrom, keyTo } = put;
    const index = this.#index;
    const memtables = this.#memtables;
    const { before } = this;
    this.#slotBefore = null;
    this.#leavesOut = "none";
    if (index.find(keySource, keyFrom, keyTo)) {
      index.readInto(before);
      if (memtables.keepsSlot(before.modRevision)) this.#slotBefore = index.slot;
      // The entry is the answer, unless it shows the flushed deletion of a numbered key.
      if (before.version > 0 || !this.#mayBeOutdated(keySource, keyFrom, keyTo)) return;
    }
    if (isNumbered(keySource, keyFrom, keyTo)) this.#leavesOut = "deletion";
    const version = this.#findUnindexed(put);
    if (version === null) {
      before.clear();
      return;
    }
    // `before` can be loaded only from an encoded header.
    encodeHeader(version, SCRATCH, 0);
    before.read(SCRATCH, 0);
    if (memtables.keepsSlot(version.modRevision)) this.#slotBefore = memtables.slotOf(keyOf(put));
  }

  /** Like `lookUpBefore`, for a key that is known to be in no memtable or table. */
  lookUpNew(put: PlacedPut): void {
    if (!isNumbered(put.keySource, put.keyFrom, put.keyTo)) {
      this.lookUpBefore(put);
      return;
    }
    this.before.clear();
    this.#slotBefore = null;
    this.#leavesOut = "any";
  }

  /** Returns true if the deletion just found in the index may be stale, because `putNew` may have rewritten the key. */
  #mayBeOutdated(source: Uint8Array, from: number, to: number): boolean {
    return isNumbered(source, from, to) && this.#index.modRevision <= this.#memtables.flushedRevision;
  }

  /** Finds the latest version of a key that has just missed the index. The first place that has the key decides. */
  #findUnindexed(put: PlacedPut): Version | null {
    const { keySource, keyFrom, keyTo } = put;
    const index = this.#index;
    const memtables = this.#memtables;
    const hasEvictedUnflushed = index.lostRevision > memtables.flushedRevision;
    return (
      (hasEvictedUnflushed ? memtables.find(keyOf(put)) : null) ??
      // A preloaded version is still current, because a deletion that skips the index also removes it.
      (this.#preloaded.size === 0 ? null : this.#preloadedOf(keyOf(put))) ??
      (this.#mayBeLeftOut(keySource, keyFrom, keyTo) ? memtables.find(keyOf(put)) : null) ??
      this.#readFromTables(keySource, keyFrom, keyTo)
    );
  }

  /** Returns true if the key is numbered, and some write that skipped the index is not flushed yet. */
  #mayBeLeftOut(source: Uint8Array, from: number, to: number): boolean {
    return this.#leftOutRevision > this.#memtables.flushedRevision && isNumbered(source, from, to);
  }

  /** Adds `next` as the latest version for the key of the last `lookUpBefore`. */
  add(put: PlacedPut, next: NextVersion, marks: CheckpointMarks): void {
    const memtables = this.#memtables;
    const slot = memtables.add(put, this.before, next, marks, this.#slotBefore);
    const skipsIndex = this.#leavesOut === "any" || (this.#leavesOut === "deletion" && !next.isPut);
    if (skipsIndex) {
      if (!next.isPut && this.#preloaded.size > 0) this.#preloaded.delete(keyOf(put).toString("latin1"));
      this.#leftOutRevision = next.modRevision;
      return;
    }
    this.#indexAppended(next.modRevision, slot);
  }

  /** Stores the change that the memtables appended last as the index entry of the key that was looked up. */
  #indexAppended(modRevision: number, slot: number): void {
    const { last, lastSlab } = this.#memtables.appended;
    const entry = this.#entry;
    entry.source = last.bytes;
    entry.keyFrom = last.keyFrom;
    entry.headerFrom = last.headerFrom;
    entry.headerTo = endBeforeStamp(last.bytes, last.headerFrom, last.valueFrom);
    entry.modRevision = modRevision;
    entry.slab = lastSlab;
    entry.valueStart = last.valueFrom;
    entry.valueBytes = last.to - last.valueFrom;
    entry.isEmpty = last.to === last.valueFrom;
    entry.slot = slot;
    this.#index.set(entry, modRevision);
  }

  /**
   * Frees the memory of deleted keys and overwritten values after a flush (S15). `flushedBytes` is the size of the
   * flushed memtable. The value cache keeps twice that size as headroom, because a busy store is about to need it for
   * new writes.
   */
  async shrink(flushedBytes: number): Promise<void> {
    const steps = this.#index.shrink(this.#memtables.flushedRevision);
    for (let beganMs = performance.now(); steps.next().done !== true;) {
      if (performance.now() - beganMs < SHRINKING_TURN_MS) continue;
      await nextTurn();
      beganMs = performance.now();
    }
    this.#slabs.evictDownTo(CACHED_PER_HELD_BYTE * this.#index.heldBytes + 2 * flushedBytes);
  }

  /**
   * Keeps a key's latest version in memory until `release`, so that applying the next log entry does not read the disk.
   * The entry may then change the key. Lookups still return the new version, because they check `#preloaded` only
   * after the index.
   */
  hold(version: Version): void {
    this.#requireUpTo(version, this.#memtables.newest);
    this.#preloaded.set(version.key, version);
  }

  /** Calls `hold` for a scanned key, unless its header (and its value, if `withValue`) is in memory already. */
  holdFound(found: ScannedKey, withValue: boolean): void {
    if (found.isHeld) return;
    if (withValue || !this.#index.find(found.bytes, found.keyFrom, found.keyTo)) this.hold(found.latest);
  }

  release(): void {
    if (this.#preloaded.size > 0) this.#preloaded.clear();
  }

  /** Like `get`, but searches only memory, where all unflushed versions are. The result may lack its value. */
  peek(key: Buffer): Version | null {
    const index = this.#index;
    const memtables = this.#memtables;
    if (index.find(key, 0, key.length)) {
      const version =
        memtables.at(index.modRevision, index.slot) ?? index.version(key.toString("latin1"), this.#slabs);
      if (!isDeletion(version) || !this.#mayBeOutdated(key, 0, key.length)) return version;
    }
    // After an index miss, the memtables can have the key only if its write skipped the index or was evicted from it.
    if (this.#mayBeLeftOut(key, 0, key.length)) return memtables.find(key);
    return index.lostRevision > memtables.flushedRevision ? memtables.find(key) : null;
  }

  /** Returns the key's latest header if it is in the index. The next call overwrites the result. */
  indexedHeader(key: Buffer): Pick<Predecessor, "lease" | "modRevision"> | null {
    if (!this.#index.find(key, 0, key.length)) return null;
    this.#index.readInto(this.#header);
    return this.#header;
  }

  /** Returns the key's value at `modRevision` if it is cached. The result is valid until the next lookup. */
  findValue(source: Buffer, from: number, to: number, modRevision: number): ValueRef | null {
    const index = this.#index;
    if (!index.find(source, from, to) || index.modRevision !== modRevision) return null;
    return index.value(this.#slabs);
  }

  /** Caches a flushed version if it is still the latest. A range read is ten times faster with cached values. */
  keepValue(version: Version): void {
    if (version.key.length > KEY_BYTES_MAX) return;
    SCRATCH.write(version.key, 0, "latin1");
    const isIndexed = this.#index.find(SCRATCH, 0, version.key.length);
    if (isIndexed && this.#index.modRevision === version.modRevision) this.keep(version);
  }

  /** Like `keep`, but skips numbered keys, so that reading a long stream does not flood the index. */
  keepScanned(version: Version): void {
    const { key } = version;
    if (key.length <= NUMBER_BYTES || key.charCodeAt(key.length - NUMBER_BYTES) !== 0) this.keep(version);
  }

  /** Caches a version, and its value if present. The version must be flushed and must be the key's latest. */
  keep(version: Version): void {
    const { key, modRevision, source, valueStart: from, valueEnd } = version;
    // The index does not accept longer keys, so readers look them up in the tables.
    if (key.length > KEY_BYTES_MAX || (from >= 0 && !this.#slabs.wants(valueEnd - from))) return;
    const entry = this.#entry;
    SCRATCH.write(key, 0, "latin1");
    entry.source = SCRATCH;
    entry.keyFrom = 0;
    entry.headerFrom = key.length;
    entry.headerTo = encodeHeader(version, SCRATCH, key.length);
    entry.modRevision = modRevision;
    entry.valueBytes = from < 0 ? (version.omittedBytes ?? 0) : valueEnd - from;
    entry.isEmpty = from === valueEnd;
    const { slab, start } = from < 0 || entry.isEmpty ? NO_SLAB : this.#slabs.copy(source, from, valueEnd);
    entry.slab = slab;
    entry.valueStart = start;
    entry.slot = NO_SLOT;
    // This lookup only points the index at the key, for `set`.
    this.#index.find(SCRATCH, 0, key.length);
    this.#index.set(entry, this.#memtables.newest);
  }

  /** Returns true if the value last found by `peek` will be evicted soon. */
  #isValueAgeing(): boolean {
    const { slab } = this.#index;
    return slab !== 0 && this.#slabs.isOld(slab);
  }

  #preloadedOf(key: Buffer): Version | null {
    return this.#preloaded.size === 0 ? null : (this.#preloaded.get(key.toString("latin1")) ?? null);
  }

  #readFromTables(source: Uint8Array, from: number, to: number): Version | null {
    const recordKey = RECORD_KEY.take(LATEST_PREFIX_BYTES + to - from);
    recordKey[0] = LATEST;
    copyBytes(source, from, to, recordKey, LATEST_PREFIX_BYTES);
    const bytes = this.#database.getSync(recordKey);
    if (bytes === undefined) return null;
    const name = recordKey.toString("latin1", LATEST_PREFIX_BYTES);
    const version = decodeRecord(name, bytes, this.#database.location);
    this.#requireUpTo(version, this.#memtables.flushedRevision);
    return version;
  }

  /** Throws if the version is newer than `revision`, which means that the rollback missed it (S13). */
  #requireUpTo({ key, modRevision }: Version, revision: number): void {
    if (modRevision > revision)
      throw undoneVersion(this.#database.location, Buffer.from(key, "latin1"), modRevision);
  }
}

/** Copies the key into a scratch buffer, which the next call overwrites. */
function keyOf({ keySource, keyFrom, keyTo }: PlacedPut): Buffer {
  const key = KEY.take(keyTo - keyFrom);
  copyBytes(keySource, keyFrom, keyTo, key, 0);
  return key;
}

/**
 * Returns true if the key looks numbered. Only the zero byte is checked, not the digits, because a false positive
 * merely costs an extra search.
 */
function isNumbered(source: Uint8Array, from: number, to: number): boolean {
  return to - from > NUMBER_BYTES && source[to - NUMBER_BYTES] === 0;
}
