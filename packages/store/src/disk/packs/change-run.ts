import { ChangeRef, LENGTHS_BYTES, PACK_REVISIONS } from "../../record/change-ref.js";
import type { DatabaseBatch } from "../database.js";
import { PackNotes } from "./pack-notes.js";
import { putFollowed } from "../../record/record.js";
import { CHANGE_PREFIX_BYTES } from "../../record/record-keys.js";
import { Scratch } from "../../bytes/scratch.js";
import { copyBytes } from "../../tables/entries.js";

/** Reading one change reads its whole pack, so a pack is limited to half the default size of a LevelDB block. */
const PACK_BYTES_MAX = 8 * 1024;

/**
 * Adds changes to a LevelDB batch. LevelDB's overhead per record is high, so several changes are combined into one
 * record, called a pack, where possible. PACK_REVISIONS consecutive revisions form a pack if they are in the same batch
 * and each has exactly one small change. Changes have the same layout in memory as in a pack.
 */
export class ChangeRun {
  /** A pack's note lists the versions that its changes replace, so that the collector need not read the pack. */
  readonly #notes = new PackNotes();
  readonly #key = new Scratch();
  readonly #ref = new ChangeRef();
  /**
   * The changes in #bytes[#from, #to) are held back from the batch, because the next change decides how to write them.
   * It may add to their pack. Or it may share the last one's revision, which sets that one's `FOLLOWED` flag (S13).
   */
  #bytes: Buffer = Buffer.alloc(0);
  #from = 0;
  #to = 0;
  #heldBackCount = 0;
  #lastRevision = 0;
  /** Whether the first held-back change can be packed, and has a pack's first revision. */
  #mayBePack = false;
  /** The buffer for a pack whose changes are not contiguous in memory. */
  readonly #joined = Buffer.allocUnsafeSlow(PACK_BYTES_MAX);
  readonly #superseded = new Float64Array(PACK_REVISIONS);

  /**
   * Adds the next change. Until `end` is called, `batch` must stay the same and the change's bytes must not be
   * modified.
   * @param sub the index of the change within its revision.
   * @param superseded the revision of the version that the change replaces, 0 for none, or UNNOTED.
   */
  add(batch: DatabaseBatch, ref: ChangeRef, revision: number, sub: number, superseded: number): void {
    const { bytes, from, to } = ref;
    // A pack's record key looks like that of a change to the empty key. Such a change is therefore never packed.
    const canBePacked = sub === 0 && ref.keyFrom < ref.headerFrom;
    if (canBePacked && this.#canExtendPack(revision, to - from)) {
      if (bytes === this.#bytes && from === this.#to) this.#to = to;
      else this.#join(ref);
      this.#superseded[this.#heldBackCount] = superseded;
      this.#heldBackCount += 1;
      this.#lastRevision = revision;
      return;
    }
    // A revision with several changes is never packed. It could have 100,000 changes, and a pack is always read whole.
    if (sub > 0) this.#putEach(batch, true);
    else this.#endPack(batch);
    this.#mayBePack = canBePacked && revision % PACK_REVISIONS === 0;
    this.#bytes = bytes;
    this.#from = from;
    this.#to = to;
    this.#heldBackCount = 1;
    this.#lastRevision = revision;
    this.#superseded[0] = superseded;
  }

  /** Writes all held-back changes to the batch. The next change starts a new record. */
  end(batch: DatabaseBatch): void {
    this.#endPack(batch);
    this.#notes.putInto(batch);
  }

  #endPack(batch: DatabaseBatch): void {
    if (this.#heldBackCount < PACK_REVISIONS) {
      this.#putEach(batch, false);
      return;
    }
    const key = this.#key.take(CHANGE_PREFIX_BYTES);
    const keyFrom = this.#from + LENGTHS_BYTES;
    copyBytes(this.#bytes, keyFrom, keyFrom + CHANGE_PREFIX_BYTES, key, 0);
    batch.put(key, this.#bytes.subarray(this.#from, this.#to));
    this.#heldBackCount = 0;
    const first = this.#lastRevision + 1 - PACK_REVISIONS;
    this.#notes.add(batch, first, this.#to - this.#from, this.#superseded);
  }

  /** Copies the incomplete pack and the next change into one buffer, because they are not adjacent in memory. */
  #join({ bytes, from, to }: ChangeRef): void {
    const joined = this.#joined;
    const length = this.#to - this.#from;
    if (this.#bytes !== joined) copyBytes(this.#bytes, this.#from, this.#to, joined, 0);
    copyBytes(bytes, from, to, joined, length);
    this.#bytes = joined;
    this.#from = 0;
    this.#to = length + to - from;
  }

  #canExtendPack(revision: number, bytes: number): boolean {
    return (
      this.#mayBePack &&
      this.#heldBackCount > 0 &&
      this.#heldBackCount < PACK_REVISIONS &&
      revision === this.#lastRevision + 1 &&
      this.#to - this.#from + bytes <= PACK_BYTES_MAX
    );
  }

  /** Writes the held-back changes unpacked. If `isFollowed` is set, the last change gets the `FOLLOWED` flag. */
  #putEach(batch: DatabaseBatch, isFollowed: boolean): void {
    if (this.#heldBackCount === 0) return;
    this.#heldBackCount = 0;
    const ref = this.#ref;
    for (let at = this.#from; at < this.#to; at = ref.to) {
      ref.read(this.#bytes, at);
      this.#put(batch, ref, isFollowed && ref.to === this.#to);
    }
  }

  #put(batch: DatabaseBatch, { bytes, recordKeyFrom, headerFrom, to }: ChangeRef, isFollowed: boolean): void {
    const key = this.#key.take(headerFrom - recordKeyFrom);
    copyBytes(bytes, recordKeyFrom, headerFrom, key, 0);
    const record = bytes.subarray(headerFrom, to);
    if (isFollowed) putFollowed(batch, key, record);
    else batch.put(key, record);
  }
}
