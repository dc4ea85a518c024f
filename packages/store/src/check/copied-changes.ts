import type { DatabaseBatch } from "../disk/database.js";
import { RecordHeader, putFollowed } from "../record/record.js";
import { revisionOfChange } from "../record/record-keys.js";
import { EmptyRevisions } from "./empty-revisions.js";

const HEADER = new RecordHeader();

/**
 * Writes the changes of a snapshot or of an older format, which do not say how many a revision has, and finds
 * that out on the way (S13). They come in key order, so the one with the highest `sub` is held back until its
 * revision ends.
 */
export class CopiedChanges {
  readonly #empty = new EmptyRevisions();
  /** Revisions up to this one are known to be empty or not. */
  #reached: number;
  readonly #last: number;
  #held: { key: Buffer; record: Buffer; readonly revision: number; readonly sub: number } | null = null;

  /** Takes the position of the source. What it lacks up to its floor was collected. */
  constructor({ floor, revision }: { readonly floor: number; readonly revision: number }) {
    this.#reached = floor;
    this.#last = revision;
  }

  /** Takes the next change that is in no pack. Its bytes must stay as they are until `pause` or `end`. */
  add(batch: DatabaseBatch, key: Buffer, record: Buffer): void {
    const revision = revisionOfChange(key);
    this.passed(revision);
    if (this.#held?.revision !== revision) this.end(batch);
    HEADER.read(record, 0, record.length);
    const [held, { sub }] = [this.#held, HEADER];
    if (held !== null && held.sub > sub) {
      putFollowed(batch, key, record);
      return;
    }
    if (held !== null) putFollowed(batch, held.key, held.record);
    this.#held = { key, record, revision, sub };
  }

  /** Notes that a revision has a change. The caller does so for those in packs. */
  passed(revision: number): void {
    if (revision <= this.#reached || revision > this.#last) return;
    this.#empty.add(this.#reached + 1, revision - 1);
    this.#reached = revision;
  }

  /** Copies the change that is held back, so that the caller may reuse its bytes. */
  pause(): void {
    if (this.#held === null) return;
    this.#held.key = Buffer.from(this.#held.key);
    this.#held.record = Buffer.from(this.#held.record);
  }

  /** Writes the change that is held back: its revision has no more. */
  end(batch: DatabaseBatch): void {
    if (this.#held !== null) batch.put(this.#held.key, this.#held.record);
    this.#held = null;
  }

  /** Returns the empty revisions up to `revision`, once all changes have come. A restore may have raised it. */
  emptyUpTo(revision: number): EmptyRevisions {
    this.#empty.add(this.#reached + 1, revision);
    this.#reached = revision;
    return this.#empty;
  }
}
