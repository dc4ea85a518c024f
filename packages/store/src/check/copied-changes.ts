import type { DatabaseBatch } from "../disk/database.js";
import { RecordHeader, putFollowed } from "../record/record.js";
import { revisionOfChange } from "../record/record-keys.js";
import { EmptyRevisions } from "./empty-revisions.js";

const HEADER = new RecordHeader();

/**
 * Copies changes from a snapshot or from a store of an older format. Both sources lack the `FOLLOWED` flag, which
 * every change except the last of its revision must have (S13). The changes of a revision arrive in key order, so the
 * change with the highest `sub` so far is held back until the revision is complete.
 */
export class CopiedChanges {
  readonly #empty = new EmptyRevisions();
  /** The last revision that has been classified as empty or non-empty. */
  #reached: number;
  readonly #last: number;
  #held: { key: Buffer; record: Buffer; readonly revision: number; readonly sub: number } | null = null;

  /** Takes the source's position. A missing revision at or below `floor` counts as garbage-collected, not as empty. */
  constructor({ floor, revision }: { readonly floor: number; readonly revision: number }) {
    this.#reached = floor;
    this.#last = revision;
  }

  /** Adds the next change that is not in a pack. Its bytes must not change until `pause` or `end` is called. */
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

  /** Records that a revision has a change. Call it for each change in a pack, since those do not go through `add`. */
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

  /** Returns the empty revisions. Call it last. After a restore, `revision` may be above the source's revision. */
  emptyUpTo(revision: number): EmptyRevisions {
    this.#empty.add(this.#reached + 1, revision);
    this.#reached = revision;
    return this.#empty;
  }
}
