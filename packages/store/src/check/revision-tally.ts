import { CompactedError, StoreCorruptError } from "../bytes/errors.js";
import { FOLLOWED } from "../record/record.js";
import type { EmptyRevisions } from "./empty-revisions.js";

export interface TallySource {
  readonly database: { readonly location: string };
  readonly emptyRevisions: EmptyRevisions;
  readonly floor: number;
}

/**
 * Counts the changes that a reader gets from LevelDB, to detect missing ones (S13). The changes of a revision are
 * numbered from 0 (`sub`), and only the last one lacks the `FOLLOWED` flag. If that change has `sub` 2, for example,
 * the revision must have 3 changes.
 */
export class RevisionTally {
  readonly #source: TallySource;
  /** The revision being counted. It starts just before the first one, as if that were complete with 0 changes. */
  #revision: number;
  #count = 0;
  /** The expected count, or null until the revision's last change has been seen. */
  #expectedCount: number | null = 0;

  constructor(from: number, source: TallySource) {
    this.#revision = from - 1;
    this.#source = source;
  }

  /**
   * Counts the next change in key order. `flags` is the first byte of its record.
   * @throws {StoreCorruptError} an earlier revision lacks a change.
   */
  add(revision: number, sub: number, flags: number): void {
    if (revision !== this.#revision) {
      this.end(revision - 1);
      this.#revision = revision;
      this.#count = 0;
      this.#expectedCount = null;
    }
    this.#count += 1;
    if ((flags & FOLLOWED) === 0) this.#expectedCount = sub + 1;
  }

  /** Checks that all revisions up to `last` are complete. @throws {StoreCorruptError} a change is missing. */
  end(last: number): void {
    const revision = this.#revision;
    if (this.#count !== this.#expectedCount) {
      const expected = `${this.#expectedCount ?? `more than ${this.#count}`} changes at revision ${revision}`;
      throw this.#missing({ from: revision, to: revision }, expected, `${this.#count}`);
    }
    if (revision >= last) return;
    const from = this.#source.emptyRevisions.skip(revision + 1);
    if (from > last) return;
    throw this.#missing({ from, to: last }, `the changes of revisions ${from} to ${last}`, "none");
  }

  #missing(revisions: { from: number; to: number }, expected: string, found: string): Error {
    const { database, floor } = this.#source;
    // Missing changes normally mean corruption. The exception is the revision at the compaction floor. Older versions
    // of raftkv garbage-collected the deletions of that revision, so a gap there is reported as compacted.
    if (revisions.from <= floor) return new CompactedError(revisions.from, floor);
    return new StoreCorruptError(database.location, expected, found, { revisions });
  }
}
