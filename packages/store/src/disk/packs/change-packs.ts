// LevelDB stores most changes in packs. A pack is one record with the changes of eight revisions. The other records in
// the key range of the changes are:
// - single changes, which are not packed;
// - removal marks, which hide a collected change without rewriting its pack (`isMark`);
// - notes, which summarize packs for the collector and contain no change (`isNote`).
// This file reads single changes out of that mixture, and rewrites packs without their removed changes.
//
// A change's key is its revision followed by the user's key. A removal mark has the key of the change that it hides. A
// pack's key is its first revision alone, a multiple of eight, so it sorts before the other records of its revisions.
// A pack together with those records is called a *block* here (see `Blocks`).
//
// A pack's value is its changes, end to end. `ChangeRef` finds the parts of each:
//
//     from      recordKeyFrom   headerFrom                to
//     | lengths | change's key  | record: header, value   |
import { ChangeRef, LENGTHS_BYTES, PACKED, PACK_REVISIONS } from "../../record/change-ref.js";
import type { DatabaseBatch, DatabaseIterator, LevelDatabase, Records } from "../database.js";
import { StoreCorruptError } from "../../bytes/errors.js";
import { isNote } from "./pack-notes.js";
import {
  CHANGE,
  CHANGE_PREFIX_BYTES,
  changeKey,
  isMark,
  revisionOfChange,
} from "../../record/record-keys.js";
import { compareKeys } from "../../tables/key-order.js";

/** Rewriting this many packs blocks the event loop for about half a millisecond (C5). */
const PACKS_PER_TURN = 64;
const READ_AHEAD_BYTES = 1024 * 1024;
const BATCH_BYTES = 512 * 1024;

const NO_KEY = Buffer.alloc(0);

type Entry = [key: Buffer, record: Buffer];

export function packKey(revision: number): Buffer {
  return changeKey(firstOfPack(revision), NO_KEY);
}

export function firstOfPack(revision: number): number {
  return revision - (revision % PACK_REVISIONS);
}

export function isPack(key: Buffer, record: Buffer): boolean {
  return key.length === CHANGE_PREFIX_BYTES && key[0] === CHANGE && record[0] === PACKED;
}

function isRemovalMark(entry: Entry): boolean {
  return entry[0][0] === CHANGE && isMark(entry[1]);
}

/**
 * Returns a key that no record has. After each flush, the store deletes this key as a dummy write, because LevelDB
 * reports a failed flush only on the next write (S2).
 *
 * The key sorts just after `revision`. A distant key would widen the key range of LevelDB's newest table, and LevelDB
 * would then compact all tables in that range.
 *
 * The key also avoids the first two revisions of a pack, whose keys a later pack or note (see `PackNotes`) may use.
 * LevelDB could let the dummy deletion hide such a record, even though the record is newer.
 */
export function barrierKey(revision: number): Buffer {
  const next = revision + 1;
  return changeKey(next % PACK_REVISIONS < 2 ? next + 2 : next, NO_KEY);
}

/** Keys that were written in order are neighbours in a pack, and a range wants them all, so the last pack is kept. */
export class LastPack {
  revision = -1;
  bytes: Buffer = NO_KEY;
  /** Whether the last change was in no pack. The next one then mostly is in none either. */
  wasSingle = false;
}

/**
 * Looks up a change, or returns undefined. A removal mark does not hide a packed change here, so the result may be a
 * change that was already collected.
 */
export function getChange(
  records: Pick<Records, "getSync" | "location">,
  key: Buffer,
  last = new LastPack(),
): Buffer | undefined {
  const revision = firstOfPack(revisionOfChange(key));
  const known = last.revision === revision ? findPacked(last.bytes, key, records.location) : undefined;
  if (known !== undefined) return known;
  const triedSingle = last.wasSingle;
  const single = triedSingle ? getSingle(records, key) : undefined;
  if (single !== undefined) return single;
  last.wasSingle = false;
  const keyOfPack = packKey(revision);
  const pack = records.getSync(keyOfPack);
  if (pack !== undefined && isPack(keyOfPack, pack)) {
    last.revision = revision;
    last.bytes = pack;
    const packed = findPacked(pack, key, records.location);
    if (packed !== undefined) return packed;
  }
  last.wasSingle = true;
  return triedSingle ? undefined : getSingle(records, key);
}

function getSingle(records: Pick<Records, "getSync">, key: Buffer): Buffer | undefined {
  const record = records.getSync(key);
  if (record === undefined || isMark(record) || isPack(key, record) || isNote(key, record)) return undefined;
  return record;
}

/** Finds the change with `key` in a pack, which has at most one change per revision. */
function findPacked(pack: Buffer, key: Buffer, location: string): Buffer | undefined {
  const revision = revisionOfChange(key);
  const ref = new ChangeRef();
  for (let at = 0; at < pack.length; at = ref.to) {
    readPacked(pack, at, ref, location);
    if (ref.modRevision !== revision) continue;
    const { recordKeyFrom, headerFrom, to } = ref;
    const isSame = compareKeys(pack, recordKeyFrom, headerFrom, key, 0, key.length) === 0;
    return isSame ? pack.subarray(headerFrom, to) : undefined;
  }
  return undefined;
}

/** @throws {StoreCorruptError} no valid change starts at offset `at`. */
export function readPacked(pack: Buffer, at: number, ref: ChangeRef, location: string): void {
  if (pack[at] === PACKED && at + LENGTHS_BYTES + CHANGE_PREFIX_BYTES < pack.length) {
    ref.read(pack, at);
    if (ref.to > ref.headerFrom && ref.to <= pack.length) return;
  }
  throw new StoreCorruptError(location, `a packed change at byte ${at} of ${pack.length}`, "other bytes");
}

/** Calls `act` for each change in a raw LevelDB record. */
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
  const ref = new ChangeRef();
  for (let at = 0; at < record.length; at = ref.to) {
    readPacked(record, at, ref, location);
    act(record.subarray(ref.recordKeyFrom, ref.headerFrom), record, ref.headerFrom, ref.to);
  }
}

/** Yields batches that drop the removal marks in a range, and rewrite its packs without the removed changes. */
export async function* repacked(
  level: LevelDatabase,
  { start, end }: { readonly start: Buffer; readonly end: Buffer },
  newBatch: () => DatabaseBatch,
  stepFactor: number,
): AsyncGenerator<DatabaseBatch, void, void> {
  const range = {
    gte: packKey(revisionOfChange(start)),
    lt: packKey(revisionOfChange(end) + PACK_REVISIONS - 1),
    reverse: false,
    highWaterMarkBytes: READ_AHEAD_BYTES,
  };
  const blocks = new Blocks(level.iterator(range));
  let batch: DatabaseBatch | null = null;
  let bytes = 0;
  try {
    while (blocks.isLoaded || (await blocks.load(PACKS_PER_TURN * stepFactor ** 2))) {
      for (let i = 0; i < PACKS_PER_TURN && blocks.isLoaded; i++) {
        const removals = blocks.records.filter(isRemovalMark);
        if (removals.length > 0) {
          batch ??= newBatch();
          bytes += rewriteBlock(batch, blocks.pack, removals, level.location);
        }
        blocks.advance();
      }
      if (batch === null || bytes < BATCH_BYTES) continue;
      const full: DatabaseBatch = batch;
      batch = null;
      bytes = 0;
      yield full;
    }
    if (batch !== null) yield batch;
    // The caller has written that batch, so `finally` must not close it.
    batch = null;
  } finally {
    await batch?.close();
    await blocks.close();
  }
}

/** Adds to `batch` the deletion of a block's removal marks, and what remains of its pack. Returns the bytes added. */
function rewriteBlock(
  batch: DatabaseBatch,
  pack: Entry | null,
  removals: readonly Entry[],
  location: string,
): number {
  let bytes = 0;
  for (const [key] of removals) {
    batch.del(key);
    bytes += key.length;
  }
  if (pack === null) return bytes;
  const [keyOfPack, packedChanges] = pack;
  const remaining: Buffer[] = [];
  const ref = new ChangeRef();
  for (let at = 0; at < packedChanges.length; at = ref.to) {
    readPacked(packedChanges, at, ref, location);
    const key = packedChanges.subarray(ref.recordKeyFrom, ref.headerFrom);
    if (!removals.some(([removed]) => removed.equals(key)))
      remaining.push(packedChanges.subarray(at, ref.to));
  }
  const remainingPack = Buffer.concat(remaining);
  if (remainingPack.length === 0) batch.del(keyOfPack);
  else batch.put(keyOfPack, remainingPack);
  return bytes + remainingPack.length;
}

/**
 * Iterates over LevelDB in blocks. A block is either one unpacked record, or a pack plus all other records that belong
 * to the pack's revisions. The other records are usually removal marks. Notes are left out.
 *
 * While `isLoaded` is true, `pack` and `records` describe the current block, and `advance` moves on.
 * Otherwise the caller must await `load`.
 */
class Blocks {
  readonly #iterator: DatabaseIterator;
  #loadedEntries: Entry[] = [];
  /** The current block is #loadedEntries[#blockStart, #blockEnd). It is empty until it is fully loaded. */
  #blockStart = 0;
  #blockEnd = 0;
  #hasEnded = false;

  constructor(iterator: DatabaseIterator) {
    this.#iterator = iterator;
  }

  get isLoaded(): boolean {
    return this.#blockEnd > this.#blockStart;
  }

  /** Reads until the next block is in memory. Returns false at the end of the range. */
  async load(count: number): Promise<boolean> {
    while (!this.isLoaded && !this.#hasEnded) {
      const more = await this.#iterator.nextv(count);
      this.#hasEnded = more.length === 0;
      this.#loadedEntries = this.#loadedEntries.slice(this.#blockStart);
      for (const entry of more) if (!isNote(entry[0], entry[1])) this.#loadedEntries.push(entry);
      this.#blockStart = 0;
      this.#blockEnd = this.#findEnd();
    }
    return this.isLoaded;
  }

  /** The pack of the current block, or null if the block is a single record. */
  get pack(): Entry | null {
    const first = this.#loadedEntries[this.#blockStart];
    return first !== undefined && isPack(first[0], first[1]) ? first : null;
  }

  /** The records of the current block other than its pack. */
  get records(): readonly Entry[] {
    const from = this.pack === null ? this.#blockStart : this.#blockStart + 1;
    return this.#loadedEntries.slice(from, this.#blockEnd);
  }

  advance(): void {
    this.#blockStart = this.#blockEnd;
    this.#blockEnd = this.#findEnd();
  }

  /** Returns the end of the block at `#blockStart`, or `#blockStart` itself if the block is not fully loaded. */
  #findEnd(): number {
    const { pack } = this;
    const loaded = this.#loadedEntries;
    if (pack === null) return Math.min(this.#blockStart + 1, loaded.length);
    const nextPackRevision = revisionOfChange(pack[0]) + PACK_REVISIONS;
    for (let end = this.#blockStart + 1; end < loaded.length; end++) {
      const key = (loaded[end] as Entry)[0];
      if (key[0] !== CHANGE || revisionOfChange(key) >= nextPackRevision) return end;
    }
    // The next read may bring more records of this block.
    return this.#hasEnded ? loaded.length : this.#blockStart;
  }

  async close(): Promise<void> {
    await this.#iterator.close();
  }
}
