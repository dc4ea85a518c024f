import { asBuffer } from "../bytes/bytes.js";
import type { PlacedPut } from "./change-memory.js";
import type { Database } from "../disk/database.js";
import { Entry, KEY_BYTES_MAX } from "./header-cache.js";
import { HeaderIndex } from "./header-index.js";
import { Predecessor } from "../record/predecessor.js";
import type { ValuePlace } from "./key-value-list.js";
import type { ScannedKey } from "./latest-scan.js";
import type { NextVersion } from "../record/predecessor.js";
import { ROOT_NUMBERS_MAX, decodeRecord, encodeHeader, headerBytesMax } from "../record/record.js";
import { latestKey } from "../record/record-keys.js";
import type { Unsettled } from "./unsettled.js";
import type { ValueSlabs } from "./value-slabs.js";
import type { CheckpointMarks, Version } from "../record/version.js";

/** A key and a header on their way into the index. */
const SCRATCH = Buffer.alloc(KEY_BYTES_MAX + headerBytesMax(ROOT_NUMBERS_MAX));
const NO_SLOT = 0;
const NO_PLACE = { slab: 0, start: 0 };

/**
 * The latest version of each key: from memory, else from the tables.
 *
 * Memory knows all but the value of as many keys as find room, and the values that were written or read last; both in bytes that the
 * garbage collector does not look into. What is not settled `Unsettled` has: it is found through the index as
 * well, and in the order of keys where the index had no room for it. So a version is never taken for one before it: what the index has of a key is
 * its latest version, and what it has not got is not unsettled, or is looked for there.
 */
export class LatestVersions {
  readonly #database: Database;
  readonly #unsettled: Unsettled;
  /** What was read for the entry that is to be applied next, whatever else memory holds. */
  readonly #held = new Map<string, Version>();
  readonly #index: HeaderIndex;
  readonly #slabs: ValueSlabs;
  readonly #entry = new Entry();
  /** What a change must know of the version before it, see `lookUpBefore`. */
  readonly before = new Predecessor();
  #slotBefore: number | null = null;

  constructor(
    database: Database,
    { headerBytesMax: indexBytesMax }: { readonly headerBytesMax: number },
    { slabs, unsettled }: { readonly slabs: ValueSlabs; readonly unsettled: Unsettled },
  ) {
    this.#database = database;
    this.#index = new HeaderIndex(indexBytesMax, database.location);
    this.#slabs = slabs;
    this.#unsettled = unsettled;
  }

  /** Bytes of values that are held in memory, with what stands between them. */
  get bytes(): number {
    return this.#slabs.bytes;
  }

  /** Bytes that versions without their values take. */
  get headerBytes(): number {
    return this.#index.bytes;
  }

  /** The latest version of a key, a deletion included; null when it never had one. */
  get(key: Buffer): Version | null {
    const found = this.peek(key);
    if (found !== null && found.valueStart >= 0) {
      if (found.modRevision <= this.#unsettled.settledRevision && this.#isOld()) this.keep(found);
      return found;
    }
    const held = this.#heldOf(key);
    if (held !== null) return held;
    if (found !== null) return found;
    const read = this.#lookUp(key);
    if (read !== null) this.keep(read);
    return read;
  }

  /** Looks up the version before a change: `before` tells of it until the next call, and `add` must follow for it to count. */
  lookUpBefore({ keySource, keyFrom, keyTo }: PlacedPut): void {
    const index = this.#index;
    const unsettled = this.#unsettled;
    const { before } = this;
    this.#slotBefore = null;
    if (index.find(keySource, keyFrom, keyTo)) {
      index.readInto(before);
      if (unsettled.keepsSlot(before.modRevision)) this.#slotBefore = index.slot;
      return;
    }
    const key = asBuffer(keySource.subarray(keyFrom, keyTo));
    const isLost = index.lostRevision > unsettled.settledRevision;
    const found = (isLost ? unsettled.find(key) : null) ?? this.#heldOf(key) ?? this.#lookUp(key);
    if (found === null) {
      before.clear();
      return;
    }
    encodeHeader(found, SCRATCH, 0);
    before.read(SCRATCH, 0);
    if (isLost && unsettled.keepsSlot(found.modRevision)) this.#slotBefore = unsettled.slotOf(key);
  }

  /** Makes what `next` says the latest version of the key that was looked up last. Its bytes lie where `appended` of `Unsettled` tells. */
  add(put: PlacedPut, next: NextVersion, marks: CheckpointMarks): void {
    const unsettled = this.#unsettled;
    const slot = unsettled.add(put, this.before, next, marks, this.#slotBefore);
    const { last, lastSlab } = unsettled.appended;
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
   * Keeps the latest version of a key until `release`, so that an entry which was loaded looks up nothing in LevelDB. A newer one comes
   * before it, being unsettled, and nothing is applied in between.
   */
  hold(version: Version): void {
    this.#held.set(version.key, version);
  }

  /** The same of a key that a scan came to, unless memory has all that a change must know of it; `withValue`: its value is needed as well. */
  holdFound(found: ScannedKey, withValue: boolean): void {
    if (found.isHeld) return;
    if (withValue || !this.#index.find(found.bytes, found.keyFrom, found.keyTo)) this.hold(found.latest);
  }

  release(): void {
    if (this.#held.size > 0) this.#held.clear();
  }

  /** What memory has of a key: everything that is not settled yet, and of the rest what found room, perhaps without its value. */
  peek(key: Buffer): Version | null {
    const index = this.#index;
    const unsettled = this.#unsettled;
    if (index.find(key, 0, key.length))
      return (
        unsettled.at(index.modRevision, index.slot) ?? index.version(key.toString("latin1"), this.#slabs)
      );
    return index.lostRevision > unsettled.settledRevision ? unsettled.find(key) : null;
  }

  /** The value that the key in source[from, to) got at `modRevision`, if memory has it; until the next look-up. */
  findValue(source: Buffer, from: number, to: number, modRevision: number): ValuePlace | null {
    const index = this.#index;
    if (!index.find(source, from, to) || index.modRevision !== modRevision) return null;
    return index.value(this.#slabs);
  }

  /** Keeps the value of a settled version that was read, if it is still the latest one: a range that is read again finds it ten times as fast. */
  keepValue(version: Version): void {
    if (version.key.length > KEY_BYTES_MAX) return;
    SCRATCH.write(version.key, 0, "latin1");
    const isKnown = this.#index.find(SCRATCH, 0, version.key.length);
    if (isKnown && this.#index.modRevision === version.modRevision) this.keep(version);
  }

  /** Keeps what is the latest version of its key and is settled, with its value when it has that. */
  keep(version: Version): void {
    const { key, modRevision, source, valueStart: from, valueEnd } = version;
    // There is no room for it, and who looks for it finds it in the tables.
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
    this.#index.set(entry, this.#unsettled.newest);
  }

  /** Of what `peek` found last: its value goes soon. */
  #isOld(): boolean {
    const { slab } = this.#index;
    return slab !== 0 && this.#slabs.isOld(slab);
  }

  #heldOf(key: Buffer): Version | null {
    return this.#held.size === 0 ? null : (this.#held.get(key.toString("latin1")) ?? null);
  }

  #lookUp(key: Buffer): Version | null {
    const bytes = this.#database.getSync(latestKey(key));
    return bytes === undefined ? null : decodeRecord(key.toString("latin1"), bytes, this.#database.location);
  }
}
