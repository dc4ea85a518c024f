import { CHANGE_PREFIX_BYTES, CHANGE, changeKey, revisionOfChange } from "../record/record-keys.js";
import { PACK_REVISIONS } from "../record/change-place.js";
import type { DatabaseBatch } from "./database.js";
import { StoreCorruptError } from "../bytes/errors.js";
import { readUint32, writeUint32 } from "../bytes/uint32.js";

/** No record of a version begins with it, see record.ts. Three more bytes make the notes behind it lie as numbers do. */
const NOTED = 0x81;
const HEAD_BYTES = 4;
const NUMBER_BYTES = 4;
const TWO_POW_32 = 2 ** 32;
/** Of a pack: how many bytes it has, 0 where it must be looked into; and how far before each of its changes the version lies that the change makes useless, 0: there is none. */
const NOTE_BYTES = NUMBER_BYTES * (1 + PACK_REVISIONS);
const NO_KEY = Buffer.alloc(0);

/** Of a change that a note cannot speak for: what it makes useless is found out by who looks at it. */
export const UNNOTED = -1;

/**
 * Writes down what packs behind one another make useless, as one record among them. The collection would otherwise read all of history back, which cost each
 * node half as much CPU as the puts had cost there. It is that of the empty key in the second revision of the first pack, where no change can be: with a prefix of their own such records would
 * make LevelDB merge tables that lie behind one another.
 */
export class PackNotes {
  #bytes = Buffer.allocUnsafeSlow(HEAD_BYTES + 64 * NOTE_BYTES);
  #packs = 0;
  #first = 0;

  constructor() {
    this.#bytes.fill(0, 0, HEAD_BYTES);
    this.#bytes[0] = NOTED;
  }

  /** The next pack of `batch`. `superseded` has for each of its changes the revision that it makes useless, 0 for none, or UNNOTED. */
  add(batch: DatabaseBatch, first: number, packBytes: number, superseded: Float64Array): void {
    if (first !== this.#first + this.#packs * PACK_REVISIONS) this.putInto(batch);
    if (this.#packs === 0) this.#first = first;
    const at = HEAD_BYTES + this.#packs * NOTE_BYTES;
    this.#packs += 1;
    if (at + NOTE_BYTES > this.#bytes.length) {
      const larger = Buffer.allocUnsafeSlow(2 * this.#bytes.length);
      this.#bytes.copy(larger);
      this.#bytes = larger;
    }
    let isNoted = true;
    for (let i = 0; i < PACK_REVISIONS; i++) {
      const revision = superseded[i] ?? UNNOTED;
      const distance = revision === 0 ? 0 : first + i - revision;
      if (revision === UNNOTED || distance >= TWO_POW_32) isNoted = false;
      // What comes out of a `Float64Array` is a floating-point number to V8.
      writeUint32(this.#bytes, at + NUMBER_BYTES * (1 + i), distance >>> 0);
    }
    writeUint32(this.#bytes, at, isNoted ? packBytes : 0);
  }

  /** Ends the record: what comes later is not in it. */
  putInto(batch: DatabaseBatch): void {
    const packs = this.#packs;
    this.#packs = 0;
    // Of one pack it would save nothing.
    if (packs > 1)
      batch.put(changeKey(this.#first + 1, NO_KEY), this.#bytes.subarray(0, HEAD_BYTES + packs * NOTE_BYTES));
  }
}

/** Whether a record of LevelDB, with that key, has notes. */
export function isNote(key: Buffer, record: Buffer): boolean {
  return key.length === CHANGE_PREFIX_BYTES && key[0] === CHANGE && record[0] === NOTED;
}

/** The packs that a record with notes speaks of, behind one another. */
export class NotedPacks {
  readonly #note: Buffer;
  /** Of the first pack. */
  readonly first: number;
  readonly length: number;

  /** @throws {StoreCorruptError} the record has another length than such ones have; names the directory. */
  constructor(key: Buffer, note: Buffer, location: string) {
    this.#note = note;
    this.first = revisionOfChange(key) - 1;
    this.length = (note.length - HEAD_BYTES) / NOTE_BYTES;
    if (Number.isInteger(this.length)) return;
    const expected = `${NOTE_BYTES} bytes for each pack from revision ${this.first} on`;
    throw new StoreCorruptError(location, expected, `${note.length - HEAD_BYTES} bytes`);
  }

  /** Bytes of a pack; 0 when it must be looked into. */
  packBytes(index: number): number {
    return readUint32(this.#note, HEAD_BYTES + index * NOTE_BYTES);
  }

  /** The revision that a change of a pack makes useless; 0 for none. */
  superseded(index: number, place: number): number {
    const at = HEAD_BYTES + index * NOTE_BYTES + NUMBER_BYTES * (1 + place);
    const distance = readUint32(this.#note, at);
    return distance === 0 ? 0 : this.first + index * PACK_REVISIONS + place - distance;
  }
}
