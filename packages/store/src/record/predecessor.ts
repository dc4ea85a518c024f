import { VARINT_BYTES_MAX, VarintReader, writeVarint } from "@raftkv/base";
import { invariant } from "../bytes/errors.js";
import { BASES_SHIFT, DELETED, FIXED_BYTES, LEASED, basesIn } from "./record.js";
import { STAMP_BYTES_MAX, addStamp } from "./stamp.js";
import type { Stamp } from "./stamp.js";
import type { CheckpointMarks } from "./version.js";

/** The maximum number of varints in a header, not counting the tree roots (see `Predecessor`) that it inherits. */
const NUMBERS_MAX = 12;
const READER = new VarintReader();

export interface NextVersion {
  readonly modRevision: number;
  /** The index of the change within its revision. */
  readonly sub: number;
  readonly isPut: boolean;
  readonly lease: number;
  /** The time and author of the change, or null if its record does not store them. */
  readonly stamp: Stamp | null;
}

/**
 * Decodes the header of a key's current version and encodes the header of its next version. One instance is reused, so
 * that a put does not allocate.
 *
 * Headers contain shortcuts, so that a read at an old revision need not visit every version in between. For this
 * purpose a key's versions form a list of complete binary trees, newest tree first, as in Myers, "An applicative
 * random-access stack" (1983). A tree of rank r has 2^(r+1) - 1 versions, and its newest version is its root. If the
 * two newest trees have equal rank, the next version becomes the root over both. Otherwise the next version starts a
 * new tree. Each version stores its own rank and the roots of the older trees, which `stepBack` follows.
 */
export class Predecessor {
  /** 0 if the key has no version. */
  modRevision = 0;
  createRevision = 0;
  /** 0 for a deletion. */
  version = 0;
  lease = 0;
  /** The revision of the version before the current one, or 0 if there is none. */
  #previous = 0;
  #rank = 0;
  #rootCount = 0;
  #firstRootRank = 0;
  /** The encoded roots are #bytes[#rootsFrom, #rootsTo). The second root starts at `#otherRootsFrom`. */
  #bytes: Buffer = Buffer.alloc(0);
  #rootsFrom = 0;
  #otherRootsFrom = 0;
  #rootsTo = 0;
  /** Up to two pairs of (checkpoint revision, base), see `#baseCountFor`. Unused pairs are -1. */
  readonly #bases = [-1, -1, -1, -1];

  clear(): void {
    this.modRevision = 0;
    this.createRevision = 0;
    this.version = 0;
    this.lease = 0;
    this.#rootCount = 0;
    this.#rootsFrom = 0;
    this.#rootsTo = 0;
  }

  /** Decodes the header at offset `from`, without validating it. */
  read(bytes: Buffer, from: number): void {
    const flags = bytes[from] ?? 0;
    READER.open(bytes, from + 1);
    this.modRevision = READER.next();
    // The next version does not depend on `sub`, so it is skipped.
    READER.next();
    this.createRevision = READER.next();
    this.version = READER.next();
    this.lease = (flags & LEASED) === 0 ? 0 : READER.next();
    this.#previous = READER.next();
    this.#rank = bytes[READER.at] ?? 0;
    const rootCount = bytes[READER.at + 1] ?? 0;
    READER.at += 2;
    this.#bytes = bytes;
    this.#rootCount = rootCount;
    this.#rootsFrom = READER.at;
    // Each root is two varints: its rank and its revision.
    if (rootCount > 0) {
      this.#firstRootRank = READER.next();
      READER.skip(1);
      this.#otherRootsFrom = READER.at;
      READER.skip(2 * (rootCount - 1));
    }
    this.#rootsTo = READER.at;
    const baseCount = basesIn(flags);
    for (let i = 0; i < this.#bases.length; i++) this.#bases[i] = i < 2 * baseCount ? READER.next() : -1;
  }

  /** The maximum size of the next version's header. */
  get nextBytesMax(): number {
    return FIXED_BYTES + NUMBERS_MAX * VARINT_BYTES_MAX + STAMP_BYTES_MAX + this.#rootsTo - this.#rootsFrom;
  }

  /** Writes the next version's header at `offset`, and returns the offset after it. */
  writeNext(target: Buffer, offset: number, next: NextVersion, marks: CheckpointMarks): number {
    const { modRevision, sub, isPut, lease, stamp } = next;
    const baseCount = this.#baseCountFor(marks);
    target[offset] = (isPut ? 0 : DELETED) | (lease === 0 ? 0 : LEASED) | (baseCount << BASES_SHIFT);
    let at = writeVarint(target, offset + 1, modRevision);
    at = writeVarint(target, at, sub);
    const createRevision = this.version > 0 ? this.createRevision : modRevision;
    at = writeVarint(target, at, isPut ? createRevision : 0);
    at = writeVarint(target, at, isPut ? this.version + 1 : 0);
    if (lease !== 0) at = writeVarint(target, at, lease);
    at = writeVarint(target, at, this.modRevision);
    at = this.#writeAncestry(target, at);
    if (baseCount > 0) at = this.#writeBase(target, at, marks.recorded);
    if (baseCount > 1 && marks.pending !== null) at = this.#writeBase(target, at, marks.pending);
    return stamp === null ? at : addStamp(target, offset, at, stamp);
  }

  /** Writes the next version's rank (one byte), its number of roots (one byte) and the roots of the older trees. */
  #writeAncestry(target: Buffer, offset: number): number {
    let at = offset + 2;
    let from = this.#rootsFrom;
    if (this.modRevision === 0) {
      target[offset] = 0;
      target[offset + 1] = 0;
      return at;
    }
    if (this.#rootCount > 0 && this.#firstRootRank === this.#rank) {
      // The next version joins the two newest trees, so the first root leaves the list.
      target[offset] = this.#rank + 1;
      target[offset + 1] = this.#rootCount - 1;
      from = this.#otherRootsFrom;
    } else {
      // The next version starts a tree, and the current version becomes the first root in the list.
      target[offset] = 0;
      target[offset + 1] = this.#rootCount + 1;
      at = writeVarint(target, at, this.#rank);
      at = writeVarint(target, at, this.modRevision);
    }
    const bytes = this.#bytes;
    for (; from < this.#rootsTo; from++) target[at++] = bytes[from] ?? 0;
    return at;
  }

  /**
   * Returns the number of bases that the next version must store. A base is the revision that the key had at a
   * checkpoint, and a rollback restores the key to that revision.
   *
   * A crash may lose any of the versions written since a checkpoint (S1), so each of them must carry the base itself.
   * There can be two bases: one for the last durable checkpoint, and one for a checkpoint that is being written.
   *
   * The key's first version after a checkpoint stores no base for it, because its `previous` field has the same value.
   */
  #baseCountFor({ recorded, pending }: CheckpointMarks): number {
    if (this.modRevision <= recorded) return 0;
    return pending === null || this.modRevision <= pending ? 1 : 2;
  }

  #writeBase(target: Buffer, offset: number, checkpointRevision: number): number {
    const at = writeVarint(target, offset, checkpointRevision);
    return writeVarint(target, at, this.#baseAt(checkpointRevision));
  }

  /** The equivalent of `baseAt` in version.ts. */
  #baseAt(checkpointRevision: number): number {
    if (this.#previous <= checkpointRevision) return this.#previous;
    const bases = this.#bases;
    const pair = bases[0] === checkpointRevision ? 0 : 2;
    invariant(
      bases[pair] === checkpointRevision,
      "a version has a base for each checkpoint that a crash can roll back to (S1)",
    );
    return bases[pair + 1] ?? 0;
  }
}
