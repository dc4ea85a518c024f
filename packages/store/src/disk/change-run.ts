import { ChangePlace, LENGTHS_BYTES, PACK_REVISIONS } from "../record/change-place.js";
import type { DatabaseBatch } from "./database.js";
import { PackNotes } from "./pack-notes.js";
import { putFollowed } from "../record/record.js";
import { CHANGE_PREFIX_BYTES } from "../record/record-keys.js";
import { Scratch } from "../bytes/scratch.js";
import { copyBytes } from "../tables/entries.js";

/** A larger pack would make a look-up of one change read half a block of a table and more. */
const PACK_BYTES_MAX = 8 * 1024;

/**
 * Changes on their way into one batch of LevelDB. To hand over a record, and to keep it in order, costs LevelDB and Node.js more than to copy its bytes: so the
 * changes of PACK_REVISIONS revisions go as one record, a pack, when they all come into the batch, each revision has one change, and they are small. They lie
 * end to end in memory as they are to lie in the pack. All others are records of their own.
 */
export class ChangeRun {
  readonly #notes = new PackNotes();
  readonly #key = new Scratch();
  readonly #place = new ChangePlace();
  /** What is held back lies in [from, to): a pack in the making, or one change that the next may follow (S13). */
  #bytes: Buffer = Buffer.alloc(0);
  #from = 0;
  #to = 0;
  #revisions = 0;
  #last = 0;
  #mayBePack = false;
  /** Of a pack whose changes lie in two places. */
  readonly #joined = Buffer.allocUnsafeSlow(PACK_BYTES_MAX);
  readonly #superseded = new Float64Array(PACK_REVISIONS);

  /**
   * Takes the change that comes next in `batch`, which is the same until `end`. `sub` is its place among those of its revision. The bytes stay as they are. `superseded` is the revision that it makes
   * useless, 0 for none, or UNNOTED.
   */
  add(batch: DatabaseBatch, place: ChangePlace, revision: number, sub: number, superseded: number): void {
    const { bytes, from, to } = place;
    // The pack's own key is that of a change of the empty key.
    const canBePacked = sub === 0 && place.keyFrom < place.headerFrom;
    if (canBePacked && this.#goesOnWith(revision, to - from)) {
      if (bytes === this.#bytes && from === this.#to) this.#to = to;
      else this.#join(place);
      this.#superseded[this.#revisions] = superseded;
      this.#revisions += 1;
      this.#last = revision;
      return;
    }
    // A revision with more than one change is in no pack: it may have a hundred thousand of them, and a pack is read with all that is in its revisions.
    if (sub > 0) this.#putEach(batch, true);
    else this.#endPack(batch);
    this.#mayBePack = canBePacked && revision % PACK_REVISIONS === 0;
    this.#bytes = bytes;
    this.#from = from;
    this.#to = to;
    this.#revisions = 1;
    this.#last = revision;
    this.#superseded[0] = superseded;
  }

  /** Puts everything that was taken into the batch. What comes later shares no record with it. */
  end(batch: DatabaseBatch): void {
    this.#endPack(batch);
    this.#notes.putInto(batch);
  }

  #endPack(batch: DatabaseBatch): void {
    if (this.#revisions < PACK_REVISIONS) {
      this.#putEach(batch, false);
      return;
    }
    const key = this.#key.take(CHANGE_PREFIX_BYTES);
    const keyFrom = this.#from + LENGTHS_BYTES;
    copyBytes(this.#bytes, keyFrom, keyFrom + CHANGE_PREFIX_BYTES, key, 0);
    batch.put(key, this.#bytes.subarray(this.#from, this.#to));
    this.#revisions = 0;
    const first = this.#last + 1 - PACK_REVISIONS;
    this.#notes.add(batch, first, this.#to - this.#from, this.#superseded);
  }

  /** Copies what there is of the pack, and the change behind it: the memory that it lies in was full. */
  #join({ bytes, from, to }: ChangePlace): void {
    const joined = this.#joined;
    const length = this.#to - this.#from;
    if (this.#bytes !== joined) copyBytes(this.#bytes, this.#from, this.#to, joined, 0);
    copyBytes(bytes, from, to, joined, length);
    this.#bytes = joined;
    this.#from = 0;
    this.#to = length + to - from;
  }

  #goesOnWith(revision: number, bytes: number): boolean {
    return (
      this.#mayBePack &&
      this.#revisions > 0 &&
      this.#revisions < PACK_REVISIONS &&
      revision === this.#last + 1 &&
      this.#to - this.#from + bytes <= PACK_BYTES_MAX
    );
  }

  /** `isFollowed` says that the revision of the last change has another one. */
  #putEach(batch: DatabaseBatch, isFollowed: boolean): void {
    if (this.#revisions === 0) return;
    this.#revisions = 0;
    const place = this.#place;
    for (let at = this.#from; at < this.#to; at = place.to) {
      place.read(this.#bytes, at);
      this.#put(batch, place, isFollowed && place.to === this.#to);
    }
  }

  #put(
    batch: DatabaseBatch,
    { bytes, recordKeyFrom, headerFrom, to }: ChangePlace,
    isFollowed: boolean,
  ): void {
    const key = this.#key.take(headerFrom - recordKeyFrom);
    copyBytes(bytes, recordKeyFrom, headerFrom, key, 0);
    const record = bytes.subarray(headerFrom, to);
    if (isFollowed) putFollowed(batch, key, record);
    else batch.put(key, record);
  }
}
