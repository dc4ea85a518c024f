import { StoreCorruptError } from "../bytes/errors.js";
import { FOLLOWED } from "../record/record.js";
import type { EmptyRevisions } from "./empty-revisions.js";

/**
 * Counts the changes that a reader gets from LevelDB, and notices when one is missing (S12). The last change
 * of a revision is the one without the flag `FOLLOWED`, so its `sub` says how many there are.
 */
export class RevisionTally {
  readonly #empty: EmptyRevisions;
  readonly #location: string;
  /** The revision that is being counted. */
  #revision: number;
  #found = 0;
  /** Null until the revision's last change has come. */
  #expected: number | null = 0;

  /** Counts from revision `from` on. */
  constructor(from: number, empty: EmptyRevisions, location: string) {
    this.#revision = from - 1;
    this.#empty = empty;
    this.#location = location;
  }

  /**
   * Takes the next change in key order; `flags` is the first byte of its record.
   * @throws {StoreCorruptError} an earlier revision lacks a change.
   */
  add(revision: number, sub: number, flags: number): void {
    if (revision !== this.#revision) {
      this.end(revision - 1);
      this.#revision = revision;
      this.#found = 0;
      this.#expected = null;
    }
    this.#found += 1;
    if ((flags & FOLLOWED) === 0) this.#expected = sub + 1;
  }

  /**
   * Says that no more changes come up to revision `last`.
   * @throws {StoreCorruptError} one is missing.
   */
  end(last: number): void {
    const revision = this.#revision;
    if (this.#found !== this.#expected) {
      const expected = `${this.#expected ?? `more than ${this.#found}`} changes at revision ${revision}`;
      const revisions = { from: revision, to: revision };
      throw new StoreCorruptError(this.#location, expected, `${this.#found}`, { revisions });
    }
    if (revision >= last) return;
    const from = this.#empty.skip(revision + 1);
    if (from > last) return;
    const expected = `the changes of revisions ${from} to ${last}`;
    throw new StoreCorruptError(this.#location, expected, "none", { revisions: { from, to: last } });
  }
}
