import type { DatabaseBatch } from "../disk/database.js";
import { RecordHeader, putFollowed } from "../record/record.js";
import { revisionOfChange } from "../record/record-keys.js";
import { EmptyRevisions } from "./empty-revisions.js";

const HEADER = new RecordHeader();

/**
 * Writes the changes of a snapshot or an older format and sets their `FOLLOWED` flags, which those sources lack (S13).
 * Changes arrive in key order, so the change with the highest `sub` is held back until its revision is complete.
 */
export class CopiedChanges {
  readonly #empty = new EmptyRevisions();
  /** The last revision that has been classified as empty or non-empty. */
  #reached: number;
  readonly #last: number;
  #held: { key: Buffer; record: Buffer; readonly revision: number; readonly sub: number } | null = null;

  /** Takes the source's position. Revisions missing up to `floor` were garbage-collected, not empty. */
  constructor({ floor, revision }: { readonly floor: number; readonly revision: number }) {
    this.#reached = floor;
    this.#last = revision;
  }

  /** Adds the next unpacked change. Its bytes must not be modified until `pause` or `end` is called. */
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

  /** Records that a revision has a change. The caller must call this for packed changes. */
  passed(revision: number): void {
    if (revision <= this.#reached || revision > this.#last) return;
    this.#empty.add(this.#reached + 1, revision - 1);
    this.#reached = revision;
  }

  /** Copies the held-back change, so that the caller may reuse its buffer. */
  pause(): void {
    if (this.#held === null) return;
    this.#held.key = Buffer.from(this.#held.key);
    this.#held.record = Buffer.from(this.#held.record);
  }

  /** Writes the held-back change as the last one of its revision. */
  end(batch: DatabaseBatch): void {
    if (this.#held !== null) batch.put(this.#held.key, this.#held.record);
    this.#held = null;
  }

  /** Returns the empty revisions after all changes were added. `revision` may have been raised by a restore. */
  emptyUpTo(revision: number): EmptyRevisions {
    this.#empty.add(this.#reached + 1, revision);
    this.#reached = revision;
    return this.#empty;
  }
}
