import { ChangePlace, LENGTHS_BYTES, PACKED, PACK_REVISIONS } from "../record/change-place.js";
import type { DatabaseBatch, DatabaseIterator, IteratorOptions, LevelDatabase, Records } from "./database.js";
import { StoreCorruptError, invariant } from "../bytes/errors.js";
import { isNote } from "./pack-notes.js";
import {
  ALL_CHANGES,
  CHANGE,
  CHANGE_PREFIX_BYTES,
  changeKey,
  isMark,
  revisionOfChange,
} from "../record/record-keys.js";
import { compareKeys } from "../tables/key-order.js";

/** Packs that one turn of the event loop writes anew: about half a millisecond (C5). */
const PACKS_PER_TURN = 64;
const READ_AHEAD_BYTES = 1024 * 1024;
/** Of what is written anew at once, and a little more. */
const BATCH_BYTES = 512 * 1024;

const NO_KEY = Buffer.alloc(0);

type Entry = [key: Buffer, record: Buffer];

/** The key of the pack that the change of a revision would be in. */
export function packKey(revision: number): Buffer {
  return changeKey(firstOfPack(revision), NO_KEY);
}

/** The first revision of that pack. */
export function firstOfPack(revision: number): number {
  return revision - (revision % PACK_REVISIONS);
}

/**
 * Of a record that is not there. Its removal is written with `sync: true` behind a flush while entries come, so that an error which the flush swallowed is reported (S2). It lies between the changes up to
 * `revision` and those that come: from any other place a table would reach to the newest changes, and LevelDB would merge it with all that lie between. No pack and no notes will have that key: where one
 * has a removal and a later record, LevelDB may find the removal first once they are in different tables of a level.
 */
export function barrierKey(revision: number): Buffer {
  const next = revision + 1;
  return changeKey(next % PACK_REVISIONS < 2 ? next + 2 : next, NO_KEY);
}

/**
 * The record of a change, by the key that it has or would have outside of a pack; undefined when it is not there. One that was removed may still be
 * found. In a pack first: most are.
 */
export function getChange(records: Records, key: Buffer): Buffer | undefined {
  const inPack = packKey(revisionOfChange(key));
  const pack = records.getSync(inPack);
  const packed =
    pack !== undefined && isPack(inPack, pack) ? findPacked(pack, key, records.location) : undefined;
  if (packed !== undefined) return packed;
  const own = records.getSync(key);
  return own === undefined || isMark(own) || isPack(key, own) || isNote(key, own) ? undefined : own;
}

/** The record of the change with that key: the only one of its revision. */
function findPacked(pack: Buffer, key: Buffer, location: string): Buffer | undefined {
  const revision = revisionOfChange(key);
  const place = new ChangePlace();
  for (let at = 0; at < pack.length; at = place.to) {
    readPacked(pack, at, place, location);
    if (place.modRevision !== revision) continue;
    const { recordKeyFrom, headerFrom, to } = place;
    const isSame = compareKeys(pack, recordKeyFrom, headerFrom, key, 0, key.length) === 0;
    return isSame ? pack.subarray(headerFrom, to) : undefined;
  }
  return undefined;
}

/** @throws {StoreCorruptError} no change lies at `at`. */
export function readPacked(pack: Buffer, at: number, place: ChangePlace, location: string): void {
  if (pack[at] === PACKED && at + LENGTHS_BYTES + CHANGE_PREFIX_BYTES < pack.length) {
    place.read(pack, at);
    if (place.to > place.headerFrom && place.to <= pack.length) return;
  }
  throw new StoreCorruptError(location, `a packed change at byte ${at} of ${pack.length}`, "another one");
}

/**
 * The records of LevelDB in a range, in ascending order, packed changes as if each had its own, and without those that were removed. A call
 * of `nextv` may give a few more than were asked for: a pack is never torn apart.
 */
export function unpacked(level: LevelDatabase, options: IteratorOptions): DatabaseIterator {
  const { gte, lt } = options;
  if (lt.compare(ALL_CHANGES.gte) <= 0) return level.iterator(options);
  invariant(!options.reverse, "changes are read in ascending order");
  const isWithin = gte[0] === CHANGE && gte.length >= CHANGE_PREFIX_BYTES;
  const range = isWithin ? { ...options, gte: packKey(revisionOfChange(gte)) } : options;
  const blocks = new Blocks(level, range);
  return {
    nextv: async (count) => {
      const found: Entry[] = [];
      // What LevelDB gave at once is bounded in bytes, however many are asked for.
      while (
        found.length < count &&
        (blocks.isLoaded || (found.length === 0 && (await blocks.load(count))))
      ) {
        for (const entry of blocks.take()) {
          const [key] = entry;
          if (key.compare(gte) >= 0 && key.compare(lt) < 0) found.push(entry);
        }
      }
      return found;
    },
    close: () => blocks.close(),
  };
}

/** Hands over the changes that a record of LevelDB holds: its own, those of a pack, or none where it says that one was removed. */
export function eachChange(
  key: Buffer,
  record: Buffer,
  location: string,
  act: (recordKey: Buffer, bytes: Buffer, from: number, to: number) => void,
): void {
  if (!isPack(key, record)) {
    if (!isMark(record) && !isNote(key, record)) act(key, record, 0, record.length);
    return;
  }
  const place = new ChangePlace();
  for (let at = 0; at < record.length; at = place.to) {
    readPacked(record, at, place, location);
    act(record.subarray(place.recordKeyFrom, place.headerFrom), record, place.headerFrom, place.to);
  }
}

/** See `Database.repackedChanges`. */
export async function* repacked(
  level: LevelDatabase,
  { start, end }: { readonly start: Buffer; readonly end: Buffer },
  newBatch: () => DatabaseBatch,
): AsyncGenerator<DatabaseBatch, void, void> {
  const range = {
    gte: packKey(revisionOfChange(start)),
    lt: packKey(revisionOfChange(end) + PACK_REVISIONS - 1),
    reverse: false,
    highWaterMarkBytes: READ_AHEAD_BYTES,
  };
  const blocks = new Blocks(level, range);
  let batch: DatabaseBatch | null = null;
  let bytes = 0;
  try {
    while (blocks.isLoaded || (await blocks.load(PACKS_PER_TURN))) {
      for (let i = 0; i < PACKS_PER_TURN && blocks.isLoaded; i++, blocks.pass()) {
        const { pack, records } = blocks;
        const removals = records.filter((entry) => !isThere(entry));
        if (removals.length === 0) continue;
        batch ??= newBatch();
        for (const [key] of removals) {
          batch.del(key);
          bytes += key.length;
        }
        if (pack === null) continue;
        const left = Buffer.concat(unpack(pack[1], level.location, removals).map(([, , whole]) => whole));
        if (left.length === 0) batch.del(pack[0]);
        else batch.put(pack[0], left);
        bytes += left.length;
      }
      if (batch === null || bytes < BATCH_BYTES) continue;
      const full: DatabaseBatch = batch;
      [batch, bytes] = [null, 0];
      yield full;
    }
    if (batch !== null) yield batch;
    batch = null;
  } finally {
    await batch?.close();
    await blocks.close();
  }
}

/** Whether a record of LevelDB, with that key, is one. */
export function isPack(key: Buffer, record: Buffer): boolean {
  return key.length === CHANGE_PREFIX_BYTES && key[0] === CHANGE && record[0] === PACKED;
}

/** The changes of a pack, each with its bytes in it, but for those that were removed. */
function unpack(
  pack: Buffer,
  location: string,
  removals: readonly Entry[] = [],
): [key: Buffer, record: Buffer, whole: Buffer][] {
  const found: [Buffer, Buffer, Buffer][] = [];
  const place = new ChangePlace();
  for (let at = 0; at < pack.length; at = place.to) {
    readPacked(pack, at, place, location);
    const { recordKeyFrom, headerFrom, to } = place;
    const key = pack.subarray(recordKeyFrom, headerFrom);
    if (removals.some(([removed]) => removed.equals(key))) continue;
    found.push([key, pack.subarray(headerFrom, to), pack.subarray(at, to)]);
  }
  return found;
}

function isThere([key, record]: Entry): boolean {
  return key[0] !== CHANGE || !isMark(record);
}

/** Goes over records: each that is in no pack's revisions alone, and a pack with those in its revisions, which remove changes of it. */
class Blocks {
  readonly #iterator: DatabaseIterator;
  readonly #location: string;
  #read: Entry[] = [];
  #at = 0;
  #end = 0;
  #hasEnded = false;

  constructor(level: LevelDatabase, range: IteratorOptions) {
    this.#iterator = level.iterator(range);
    this.#location = level.location;
  }

  /** The block that comes next is in memory as a whole. */
  get isLoaded(): boolean {
    return this.#end > this.#at;
  }

  /** Reads on until it is; false at the end. */
  async load(count: number): Promise<boolean> {
    while (!this.isLoaded && !this.#hasEnded) {
      const more = await this.#iterator.nextv(count);
      this.#hasEnded = more.length === 0;
      this.#read = this.#read.slice(this.#at);
      for (const entry of more) if (!isNote(...entry)) this.#read.push(entry);
      this.#at = 0;
      this.#findEnd();
    }
    return this.isLoaded;
  }

  /** Null where the next record is in none. */
  get pack(): Entry | null {
    const first = this.#read[this.#at];
    return first !== undefined && isPack(...first) ? first : null;
  }

  /** The others of the block. */
  get records(): readonly Entry[] {
    return this.#read.slice(this.pack === null ? this.#at : this.#at + 1, this.#end);
  }

  pass(): void {
    this.#at = this.#end;
    this.#findEnd();
  }

  /** What can be read of the block, in order; goes on to the next one. */
  take(): Entry[] {
    const { pack, records } = this;
    this.pass();
    const there = records.filter(isThere);
    if (pack === null) return there;
    const changes = unpack(pack[1], this.#location, records).map(([key, record]): Entry => [key, record]);
    // Records that a power loss brought back beside the pack, or left beside it (S1).
    return there.length === 0 ? changes : [...changes, ...there].sort(([a], [b]) => a.compare(b));
  }

  /** Finds where the block at `#at` ends; there, when that is not in memory yet. */
  #findEnd(): void {
    const { pack } = this;
    let end = this.#at;
    if (pack === null) end = Math.min(this.#at + 1, this.#read.length);
    else {
      const behind = revisionOfChange(pack[0]) + PACK_REVISIONS;
      const isIn = ([key]: Entry): boolean => key[0] === CHANGE && revisionOfChange(key) < behind;
      for (end += 1; end < this.#read.length && isIn(this.#read[end] as Entry);) end += 1;
      if (end === this.#read.length && !this.#hasEnded) end = this.#at;
    }
    this.#end = end;
  }

  async close(): Promise<void> {
    await this.#iterator.close();
  }
}
