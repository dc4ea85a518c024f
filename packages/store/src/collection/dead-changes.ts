import { simulator } from "@raftkv/base";
import { firstOfPack, packKey } from "../disk/packs/change-packs.js";
import { ChangeRef, PACK_REVISIONS } from "../record/change-ref.js";
import type { CollectionPace } from "./collection-pace.js";
import type { Database, DatabaseBatch } from "../disk/database.js";
import type { Garbage } from "./garbage.js";
import { MARK, changeKey, revisionOfChange } from "../record/record-keys.js";
import { Removals } from "./removals.js";

/** Limits the memory used by the keys of unpacked changes that await removal (C7). */
const UNPACKED_BYTES_MAX = 16 * 1024 * 1024;
const PACKS_PER_READ = 64;

export interface DeadChangesOptions {
  readonly database: Database;
  readonly garbage: Garbage;
  readonly pace: CollectionPace;
  /** The first and last revision of the window. */
  readonly first: number;
  readonly last: number;
  readonly removalsMax: number;
  /** Returns true if the collector is stopping. Removals that were not yielded yet are then dropped. */
  readonly isStopped: () => boolean;
}

/**
 * Tracks the obsolete changes that a `CollectionWindow` finds, and produces the batches that remove them.
 *
 * Most changes are stored in packs, which are LevelDB records that hold eight revisions each. A pack with no live
 * changes is deleted without being read, and a pack that is at most half live is rewritten. Any other obsolete change
 * gets a removal mark: a placeholder record under the change's own key, which tells readers to skip the change.
 *
 * `add` files an obsolete ("dead") change in one of three places, and `removals` empties them:
 *   - A change in one of the window's packs is a bit in `#deadRevisions`. A packed revision has only one change, so its
 *     number is enough. The scan must have reported that revision to `addPacked` or `addPack` before.
 *   - Any other change in the window waits in `#unpackedKeys`.
 *   - A change before the window gets its mark in `#removalsBefore` at once.
 *
 * A pack is named by its first revision. A `Removals` collects puts and deletions, and hands them out as batches.
 */
export class DeadChanges {
  readonly #options: DeadChangesOptions;
  /** The window's revisions that are stored in packs, and the obsolete ones among those. */
  readonly #packedRevisions: RevisionBits;
  readonly #deadRevisions: RevisionBits;
  /** The removals of changes that precede the window. */
  readonly #removalsBefore: Removals;
  /** The record keys of the window's obsolete unpacked changes, by revision. */
  readonly #unpackedKeys = new Map<number, Buffer[]>();
  #unpackedCount = 0;
  #unpackedBytes = 0;

  constructor(options: DeadChangesOptions) {
    const { database, first, last, removalsMax } = options;
    this.#options = options;
    this.#packedRevisions = new RevisionBits(firstOfPack(first), last + 1);
    this.#deadRevisions = new RevisionBits(firstOfPack(first), last + 1);
    this.#removalsBefore = new Removals(database, removalsMax);
  }

  get isFull(): boolean {
    return this.#unpackedCount >= this.#options.removalsMax || this.#unpackedBytes >= UNPACKED_BYTES_MAX;
  }

  addPacked(revision: number): void {
    this.#packedRevisions.add(revision);
  }

  addPack(first: number): void {
    this.#packedRevisions.addPack(first);
  }

  isPacked(revision: number): boolean {
    return this.#packedRevisions.has(revision);
  }

  /** Marks a change as obsolete. `change.key` is read only if the change is not in one of the window's packs. */
  add(revision: number, change: Pick<ChangeRef, "key">): void {
    this.#options.garbage.removed(revision, change);
    const { first } = this.#options;
    if (revision >= first && this.#packedRevisions.has(revision)) {
      this.#deadRevisions.add(revision);
      return;
    }
    const key = changeKey(revision, change.key);
    if (revision < first) {
      this.#removalsBefore.put(key, MARK);
      return;
    }
    const others = this.#unpackedKeys.get(revision);
    if (others === undefined) this.#unpackedKeys.set(revision, [key]);
    else others.push(key);
    this.#unpackedCount += 1;
    this.#unpackedBytes += key.length;
  }

  /** Yields the full batches of removals below the window's first revision. They may be written during the scan. */
  removalsBefore(): Iterable<DatabaseBatch> {
    return this.#removalsBefore.takeFull();
  }

  /**
   * Yields the remaining batches in revision order. Each batch must be durable before the next is written.
   *
   * The order matters after a crash. The collector finds an obsolete version only by scanning the newer change that
   * replaced it. If the newer change were removed first, a crash could leave the obsolete version behind forever. The
   * `notes` also point to obsolete versions (see `PackNotes`), so they are deleted last.
   */
  async *removals(notes: readonly Buffer[]): AsyncGenerator<DatabaseBatch, void, void> {
    yield* this.#removalsBefore.takeAll();
    const { database, pace, removalsMax } = this.#options;
    const removals = new Removals(database, removalsMax);
    const unpacked = new KeyQueue(this.#unpackedKeys);
    try {
      // Each pack is preceded by the unpacked changes that are older than it.
      for (const packs of this.#groupsOfPacksWithDead()) {
        const partlyDeadKeys = packs.filter((pack) => !this.#isAllDead(pack)).map(packKey);
        const partlyDeadRecords = partlyDeadKeys.length === 0 ? [] : await database.getMany(partlyDeadKeys);
        for (const pack of packs) {
          while (unpacked.hasKeyBefore(pack)) {
            removals.put(unpacked.take(), MARK);
            pace.passed(1);
            if (pace.isDue && (yield* this.#stopsAfterPause(removals))) return;
          }
          pace.passed(PACK_REVISIONS);
          if (this.#isAllDead(pack)) removals.del(packKey(pack));
          else this.#removeFrom(packKey(pack), partlyDeadRecords.shift(), removals);
        }
        const isLastGroup = packs.length < PACKS_PER_READ;
        if (!isLastGroup && (yield* this.#stopsAfterPause(removals))) return;
      }

      // The unpacked changes that remain are not older than any of those packs.
      while (!unpacked.isEmpty) {
        removals.put(unpacked.take(), MARK);
        pace.passed(1);
        if (pace.isDue && (yield* this.#stopsAfterPause(removals))) return;
      }
      if (yield* this.#stopsAfterPause(removals)) return;

      for (const note of notes) {
        removals.del(note);
        pace.passed(1);
        if (pace.isDue && (yield* this.#stopsAfterPause(removals))) return;
      }
      yield* removals.takeAll();
    } finally {
      await removals.close();
    }
  }

  async close(): Promise<void> {
    await this.#removalsBefore.close();
  }

  /** Yields the full batches and pauses if necessary. Returns true if the window must stop. */
  async *#stopsAfterPause(removals: Removals): AsyncGenerator<DatabaseBatch, boolean, void> {
    yield* removals.takeFull();
    await this.#options.pace.rest();
    return this.#options.isStopped();
  }

  /** Yields the first revisions of the packs that have obsolete changes, one step at a time. */
  *#groupsOfPacksWithDead(): Generator<number[], void, void> {
    const { first: windowFirst, last, pace } = this.#options;
    const packs: number[] = [];
    for (let first = firstOfPack(windowFirst); first <= last; first += PACK_REVISIONS) {
      if (this.#deadRevisions.ofPack(first) !== 0) packs.push(first);
      if (packs.length >= PACKS_PER_READ * pace.stepFactor) yield packs.splice(0);
    }
    yield packs;
  }

  /** A pack that reaches outside the window never counts, because nothing is known of its changes there. */
  #isAllDead(first: number): boolean {
    const { first: windowFirst, last } = this.#options;
    const isWithin = first >= windowFirst && first + PACK_REVISIONS - 1 <= last;
    return isWithin && this.#deadRevisions.ofPack(first) === this.#packedRevisions.ofPack(first);
  }

  #removeFrom(key: Buffer, pack: Buffer | undefined, removals: Removals): void {
    if (pack === undefined) return;
    const ref = new ChangeRef();
    const liveChanges: Buffer[] = [];
    const deadKeys: Buffer[] = [];
    for (let at = 0; at < pack.length; at = ref.to) {
      ref.read(pack, at);
      if (this.#deadRevisions.has(ref.modRevision))
        deadKeys.push(pack.subarray(ref.recordKeyFrom, ref.headerFrom));
      else liveChanges.push(pack.subarray(at, ref.to));
    }
    if (deadKeys.length === 0) return;
    simulator?.mark(
      "the collector rewrites a pack",
      liveChanges.length > 0 && liveChanges.length <= deadKeys.length,
    );
    if (liveChanges.length === 0) removals.del(key);
    else if (liveChanges.length <= deadKeys.length) removals.put(key, Buffer.concat(liveChanges));
    else for (const deadKey of deadKeys) removals.put(deadKey, MARK);
  }
}

/** Hands out the record keys of changes in revision order. */
class KeyQueue {
  readonly #keys: readonly Buffer[];
  #next = 0;

  constructor(keysByRevision: ReadonlyMap<number, Buffer[]>) {
    // Only the revisions are sorted, because sorting the keys would block the event loop for about 100 ms.
    const revisions = Float64Array.from(keysByRevision.keys()).sort();
    this.#keys = Array.from(revisions, (revision) => keysByRevision.get(revision) ?? []).flat();
  }

  get isEmpty(): boolean {
    return this.#next === this.#keys.length;
  }

  hasKeyBefore(revision: number): boolean {
    return !this.isEmpty && revisionOfChange(this.#keys[this.#next] as Buffer) < revision;
  }

  take(): Buffer {
    return this.#keys[this.#next++] as Buffer;
  }
}

/** A bitmap of the revisions in [from, to). `from` must be a multiple of 8, the number of revisions in a pack. */
class RevisionBits {
  readonly #from: number;
  readonly #bytes: Uint8Array;

  constructor(from: number, to: number) {
    this.#from = from;
    this.#bytes = new Uint8Array(Math.ceil((to - from) / PACK_REVISIONS));
  }

  add(revision: number): void {
    const at = revision - this.#from;
    this.#bytes[at >>> 3] = (this.#bytes[at >>> 3] ?? 0) | (1 << (at & 7));
  }

  addPack(first: number): void {
    this.#bytes[(first - this.#from) >>> 3] = 0xff;
  }

  has(revision: number): boolean {
    const at = revision - this.#from;
    return at >= 0 && ((this.#bytes[at >>> 3] ?? 0) & (1 << (at & 7))) !== 0;
  }

  /** Returns the eight bits of one pack. */
  ofPack(first: number): number {
    return this.#bytes[(first - this.#from) >>> 3] ?? 0;
  }
}
