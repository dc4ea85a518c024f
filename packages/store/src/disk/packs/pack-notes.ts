import { readUint32, writeUint32 } from "raft-ts/internal/uint32";
import { CHANGE_PREFIX_BYTES, CHANGE, changeKey, revisionOfChange } from "../../record/record-keys.js";
import { PACK_REVISIONS } from "../../record/change-ref.js";
import type { DatabaseBatch } from "../database.js";
import { StoreCorruptError } from "../../bytes/errors.js";

/** The first byte of a notes record, followed by three bytes of padding. No version record starts with it. */
export const NOTED = 0x81;
const HEAD_BYTES = 4;
const NUMBER_BYTES = 4;
const TWO_POW_32 = 2 ** 32;
/**
 * A note describes one pack. It starts with the pack's size, or with 0 if the note is incomplete and the pack itself
 * must be read. One number per change follows: the distance in revisions to the version that the change replaced, or 0
 * if it replaced none. For example, if revision 100 overwrote a version of revision 70, the number is 30.
 */
const NOTE_BYTES = NUMBER_BYTES * (1 + PACK_REVISIONS);
const NO_KEY = Buffer.alloc(0);

/** Marks a change that a note cannot describe. The garbage collector has to read that change's pack. */
export const UNNOTED = -1;

/**
 * Writes notes for the garbage collector. A pack is one record with the changes of eight revisions, and its note lists
 * the older versions that those changes replace. Without notes, the collector would have to read the whole history,
 * which takes half as much CPU time as writing it.
 *
 * The notes of consecutive packs form one LevelDB record. The record is stored among the changes, because a separate
 * key prefix would make LevelDB's tables overlap and cause compactions. Its key is `changeKey(first + 1, NO_KEY)`,
 * where `first` is the first pack's first revision. Revision `first + 1` is inside that pack, so the key is free.
 */
export class PackNotes {
  #bytes = Buffer.allocUnsafeSlow(HEAD_BYTES + 64 * NOTE_BYTES);
  #packCount = 0;
  #firstRevision = 0;

  constructor() {
    this.#bytes.fill(0, 0, HEAD_BYTES);
    this.#bytes[0] = NOTED;
  }

  /** Adds the batch's next pack. `superseded` holds the revision that each change replaces, 0 for none, or UNNOTED. */
  add(batch: DatabaseBatch, first: number, packBytes: number, superseded: Float64Array): void {
    if (first !== this.#firstRevision + this.#packCount * PACK_REVISIONS) this.putInto(batch);
    if (this.#packCount === 0) this.#firstRevision = first;
    const at = HEAD_BYTES + this.#packCount * NOTE_BYTES;
    this.#packCount += 1;
    if (at + NOTE_BYTES > this.#bytes.length) {
      const larger = Buffer.allocUnsafeSlow(2 * this.#bytes.length);
      this.#bytes.copy(larger);
      this.#bytes = larger;
    }
    let isNoteComplete = true;
    for (let i = 0; i < PACK_REVISIONS; i++) {
      const revision = superseded[i] ?? UNNOTED;
      const distance = revision === 0 ? 0 : first + i - revision;
      if (revision === UNNOTED || distance >= TWO_POW_32) isNoteComplete = false;
      // V8 treats values from a `Float64Array` as doubles, so `>>> 0` converts back to an integer.
      writeUint32(this.#bytes, at + NUMBER_BYTES * (1 + i), distance >>> 0);
    }
    writeUint32(this.#bytes, at, isNoteComplete ? packBytes : 0);
  }

  putInto(batch: DatabaseBatch): void {
    const packs = this.#packCount;
    this.#packCount = 0;
    // A note for a single pack would not save any reads.
    if (packs > 1)
      batch.put(
        changeKey(this.#firstRevision + 1, NO_KEY),
        this.#bytes.subarray(0, HEAD_BYTES + packs * NOTE_BYTES),
      );
  }
}

export function isNote(key: Buffer, record: Buffer): boolean {
  return key.length === CHANGE_PREFIX_BYTES && key[0] === CHANGE && record[0] === NOTED;
}

/** Reads a record that `PackNotes` wrote. It describes `length` consecutive packs, from revision `first` on. */
export class NotedPacks {
  readonly #note: Buffer;
  readonly first: number;
  readonly length: number;

  /** @throws {StoreCorruptError} the record has an invalid length. */
  constructor(key: Buffer, note: Buffer, location: string) {
    this.#note = note;
    this.first = revisionOfChange(key) - 1;
    this.length = (note.length - HEAD_BYTES) / NOTE_BYTES;
    if (Number.isInteger(this.length)) return;
    const expected = `${NOTE_BYTES} bytes for each pack from revision ${this.first} on`;
    throw new StoreCorruptError(location, expected, `${note.length - HEAD_BYTES} bytes`);
  }

  /** Returns the size of a pack, or 0 if the pack must be read. */
  packBytes(index: number): number {
    return readUint32(this.#note, HEAD_BYTES + index * NOTE_BYTES);
  }

  /** Returns the revision that a change in a pack replaces, or 0 for none. */
  superseded(index: number, change: number): number {
    const at = HEAD_BYTES + index * NOTE_BYTES + NUMBER_BYTES * (1 + change);
    const distance = readUint32(this.#note, at);
    return distance === 0 ? 0 : this.first + index * PACK_REVISIONS + change - distance;
  }
}
