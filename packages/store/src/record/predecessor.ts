import { invariant } from "../bytes/errors.js";
import { BASES_SHIFT, DELETED, FIXED_BYTES, LEASED, basesIn } from "./record.js";
import { VARINT_BYTES_MAX, VarintReader, writeVarint } from "../bytes/varint.js";
import type { CheckpointMarks } from "./version.js";

/** Numbers of a successor's header that do not come out of its predecessor's roots. */
const NUMBERS_MAX = 12;
const READER = new VarintReader();

/** What a change makes of a key. */
export interface NextVersion {
  readonly modRevision: number;
  readonly sub: number;
  /** False: it deletes the key. */
  readonly isPut: boolean;
  readonly lease: number;
}

/**
 * What a key's next version must know of the one before, read from that one's header where it lies, and the next one's header out of it. One object is
 * filled again and again: a put makes no object of the version before, nor of its own.
 *
 * The versions of a key are the nodes of complete binary trees in a list, as in Myers' "An applicative random-access
 * stack" (1983): a tree of rank r has 2^(r+1) - 1 nodes, its root is its newest, and the list is sorted, newest tree
 * first. Where the two newest trees have one rank, the next version becomes the root over both; otherwise it is a
 * tree of its own. Each version stores the list as it was when the version was written: its own rank, then the
 * roots of the older trees. A key's first version has none, and so has its third. `stepBack` goes along them.
 */
export class Predecessor {
  /** 0: the key never had a version. */
  modRevision = 0;
  createRevision = 0;
  /** 0 for a deletion. */
  version = 0;
  lease = 0;
  #previous = 0;
  #rank = 0;
  #roots = 0;
  #firstRootRank = 0;
  /** Where the roots stand: all of them, and those behind the first. */
  #bytes: Buffer = Buffer.alloc(0);
  #rootsFrom = 0;
  #otherRootsFrom = 0;
  #rootsTo = 0;
  /** Pairs (checkpoint's revision, base); -1 for none. */
  readonly #bases = [-1, -1, -1, -1];

  /** There is none. */
  clear(): void {
    this.modRevision = 0;
    this.createRevision = 0;
    this.version = 0;
    this.lease = 0;
    this.#roots = 0;
    this.#rootsFrom = 0;
    this.#rootsTo = 0;
  }

  /** The version whose header, written here, begins at `from`. */
  read(bytes: Buffer, from: number): void {
    const flags = bytes[from] ?? 0;
    READER.open(bytes, from + 1);
    this.modRevision = READER.next();
    READER.next();
    this.createRevision = READER.next();
    this.version = READER.next();
    this.lease = (flags & LEASED) === 0 ? 0 : READER.next();
    this.#previous = READER.next();
    this.#rank = bytes[READER.at] ?? 0;
    const roots = bytes[READER.at + 1] ?? 0;
    READER.at += 2;
    this.#bytes = bytes;
    this.#roots = roots;
    this.#rootsFrom = READER.at;
    if (roots > 0) {
      this.#firstRootRank = READER.next();
      READER.skip(1);
      this.#otherRootsFrom = READER.at;
      READER.skip(2 * (roots - 1));
    }
    this.#rootsTo = READER.at;
    const bases = basesIn(flags);
    for (let i = 0; i < this.#bases.length; i++) this.#bases[i] = i < 2 * bases ? READER.next() : -1;
  }

  /** The most bytes that the header of the next version takes. */
  get nextBytesMax(): number {
    return FIXED_BYTES + NUMBERS_MAX * VARINT_BYTES_MAX + this.#rootsTo - this.#rootsFrom;
  }

  /** Writes everything before the value of the next version at `offset`; returns the offset behind it. */
  writeNext(target: Buffer, offset: number, next: NextVersion, marks: CheckpointMarks): number {
    const { modRevision, sub, isPut, lease } = next;
    const bases = this.#basesFor(marks);
    target[offset] = (isPut ? 0 : DELETED) | (lease === 0 ? 0 : LEASED) | (bases << BASES_SHIFT);
    let at = writeVarint(target, offset + 1, modRevision);
    at = writeVarint(target, at, sub);
    at = writeVarint(target, at, !isPut ? 0 : this.version > 0 ? this.createRevision : modRevision);
    at = writeVarint(target, at, isPut ? this.version + 1 : 0);
    if (lease !== 0) at = writeVarint(target, at, lease);
    at = writeVarint(target, at, this.modRevision);
    at = this.#writeAncestry(target, at);
    if (bases > 0) at = this.#writeBase(target, at, marks.recorded);
    if (bases > 1 && marks.pending !== null) at = this.#writeBase(target, at, marks.pending);
    return at;
  }

  /** Its rank, and the roots of the older trees. */
  #writeAncestry(target: Buffer, offset: number): number {
    let at = offset + 2;
    let from = this.#rootsFrom;
    if (this.modRevision === 0) {
      target[offset] = 0;
      target[offset + 1] = 0;
      return at;
    }
    if (this.#roots > 0 && this.#firstRootRank === this.#rank) {
      target[offset] = this.#rank + 1;
      target[offset + 1] = this.#roots - 1;
      from = this.#otherRootsFrom;
    } else {
      target[offset] = 0;
      target[offset + 1] = this.#roots + 1;
      at = writeVarint(target, at, this.#rank);
      at = writeVarint(target, at, this.modRevision);
    }
    const bytes = this.#bytes;
    for (; from < this.#rootsTo; from++) target[at++] = bytes[from] ?? 0;
    return at;
  }

  /**
   * How many pairs the next version must carry, so that it alone says what its key was at each checkpoint that a return can
   * lead to: LevelDB may come back without any of the versions in between (S1).
   *
   * The pair of a checkpoint is (its revision, the key's newest revision at or below that, 0 when it had none). A pair
   * whose base is simply the version before is not stored.
   */
  #basesFor({ recorded, pending }: CheckpointMarks): number {
    if (this.modRevision <= recorded) return 0;
    return pending === null || this.modRevision <= pending ? 1 : 2;
  }

  #writeBase(target: Buffer, offset: number, checkpointRevision: number): number {
    const at = writeVarint(target, offset, checkpointRevision);
    return writeVarint(target, at, this.#baseAt(checkpointRevision));
  }

  /** As `baseAt` in version.ts. */
  #baseAt(checkpointRevision: number): number {
    if (this.#previous <= checkpointRevision) return this.#previous;
    const bases = this.#bases;
    const place = bases[0] === checkpointRevision ? 0 : 2;
    invariant(
      bases[place] === checkpointRevision,
      "a version has a base at each checkpoint that a return can lead to (S1)",
    );
    return bases[place + 1] ?? 0;
  }
}
