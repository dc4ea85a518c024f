import type { DatabaseBatch } from "../disk/database.js";
import { RecordHeader, putFollowed } from "../record/record.js";
import { revisionOfChange } from "../record/record-keys.js";
import { EmptyRevisions } from "./empty-revisions.js";

const HEADER = new RecordHeader();

/**
 * Copies changes from a snapshot or from a store of an older format, and adds the `FOLLOWED` flag, which both sources
 * lack. Every change except the last of its revision must have this flag (S13).
 *
 * The last change is the one with the highest `sub` (its index within the revision). Changes arrive in key order, not
 * in `sub` order, so the change with the highest `sub` so far is held back until its revision is complete.
 */
export class CopiedChanges {
  readonly #emptyRevisions = new EmptyRevisions();
  /** The last revision that has been classified as empty or non-empty. */
  #classifiedUpTo: number;
  readonly #sourceRevision: number;
  #heldChange: { key: Buffer; record: Buffer; readonly revision: number; readonly sub: number } | null = null;

  /**
   * Takes the source's position. A revision without changes is recorded as empty only if it is above `floor`, because
   * compaction may have removed the changes of the other revisions.
   */
  constructor({ floor, revision }: { readonly floor: number; readonly revision: number }) {
    this.#classifiedUpTo = floor;
    this.#sourceRevision = revision;
  }

  /** Adds the next unpacked change. The caller must not reuse its bytes until it calls `pause` or `end`. */
  add(batch: DatabaseBatch, key: Buffer, record: Buffer): void {
    const revision = revisionOfChange(key);
    this.passed(revision);
    if (this.#heldChange?.revision !== revision) this.end(batch);
    HEADER.read(record, 0, record.length);
    const heldChange = this.#heldChange;
    const { sub } = HEADER;
    if (heldChange !== null && heldChange.sub > sub) {
      putFollowed(batch, key, record);
      return;
    }
    if (heldChange !== null) putFollowed(batch, heldChange.key, heldChange.record);
    this.#heldChange = { key, record, revision, sub };
  }

  /** Records that a revision has a change. Changes in packs bypass `add`, so the caller must call this for them. */
  passed(revision: number): void {
    if (revision <= this.#classifiedUpTo || revision > this.#sourceRevision) return;
    this.#emptyRevisions.add(this.#classifiedUpTo + 1, revision - 1);
    this.#classifiedUpTo = revision;
  }

  /** Copies the held-back change, so that the caller may reuse its buffer. */
  pause(): void {
    if (this.#heldChange === null) return;
    this.#heldChange.key = Buffer.from(this.#heldChange.key);
    this.#heldChange.record = Buffer.from(this.#heldChange.record);
  }

  /** Writes the held-back change as the last one of its revision. */
  end(batch: DatabaseBatch): void {
    if (this.#heldChange !== null) batch.put(this.#heldChange.key, this.#heldChange.record);
    this.#heldChange = null;
  }

  /**
   * Returns the empty revisions up to `revision`. Call this method last. A restore may pass a revision above the
   * source's revision, and the additional revisions then count as empty.
   */
  emptyUpTo(revision: number): EmptyRevisions {
    this.#emptyRevisions.add(this.#classifiedUpTo + 1, revision);
    this.#classifiedUpTo = revision;
    return this.#emptyRevisions;
  }
}
