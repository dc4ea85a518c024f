import { firstOfPack, packKey } from "../disk/change-packs.js";
import { ChangePlace, PACK_REVISIONS } from "../record/change-place.js";
import type { CollectionPace } from "./collection-pace.js";
import type { Database, DatabaseBatch } from "../disk/database.js";
import type { Garbage } from "./garbage.js";
import { MARK, changeKey, revisionOfChange } from "../record/record-keys.js";
import { Removals } from "./removals.js";
import { RevisionBits } from "./revision-bits.js";

/** Of the keys of single changes that are to be removed (C7). */
const SINGLE_BYTES_MAX = 16 * 1024 * 1024;
/** Packs that are read at once, to be written anew. */
const PACKS_PER_READ = 64;

export interface DeadChangesOptions {
  readonly database: Database;
  readonly garbage: Garbage;
  readonly pace: CollectionPace;
  /** Of the window, both within it. */
  readonly first: number;
  readonly last: number;
  /** Of a batch. */
  readonly removalsMax: number;
  /** It is to end at once, and what it has not handed out by then is not to be removed. */
  readonly isStopped: () => boolean;
}

/**
 * What the changes of a window make useless, and how it goes. Of a change that lies in one of the window's packs a bit says so, and a pack of which nothing is left goes
 * as one record, unseen; one of which half is left is written anew. Any other change is removed by an empty record.
 */
export class DeadChanges {
  readonly #options: DeadChangesOptions;
  readonly #packed: RevisionBits;
  readonly #dead: RevisionBits;
  /** Of changes before the window. */
  readonly #before: Removals;
  /** Of changes in the window that are in no pack: the keys of their records, by revision. */
  readonly #single = new Map<number, Buffer[]>();
  #singles = 0;
  #singleBytes = 0;

  constructor(options: DeadChangesOptions) {
    const { database, first, last, removalsMax } = options;
    this.#options = options;
    this.#packed = new RevisionBits(firstOfPack(first), last + 1);
    this.#dead = new RevisionBits(firstOfPack(first), last + 1);
    this.#before = new Removals(database, removalsMax);
  }

  /** So many have come together that the window had better end here. */
  get isFull(): boolean {
    return this.#singles >= this.#options.removalsMax || this.#singleBytes >= SINGLE_BYTES_MAX;
  }

  /** The change of that revision lies in a pack. */
  addPacked(revision: number): void {
    this.#packed.add(revision);
  }

  /** So do all from that revision on that share one with it. */
  addPack(first: number): void {
    this.#packed.addPack(first);
  }

  isPacked(revision: number): boolean {
    return this.#packed.has(revision);
  }

  /** The change of a key at that revision goes. The key is asked for only where it is needed. */
  add(revision: number, change: Pick<ChangePlace, "key">): void {
    this.#options.garbage.removed(revision);
    const { first } = this.#options;
    if (revision >= first && this.#packed.has(revision)) {
      this.#dead.add(revision);
      return;
    }
    const key = changeKey(revision, change.key);
    if (revision < first) {
      this.#before.put(key, MARK);
      return;
    }
    const others = this.#single.get(revision);
    if (others === undefined) this.#single.set(revision, [key]);
    else others.push(key);
    this.#singles += 1;
    this.#singleBytes += key.length;
  }

  /** What can go already, in full batches: changes before the window, to which nothing leads that is removed later. */
  removalsBefore(): Iterable<DatabaseBatch> {
    return this.#before.takeFull();
  }

  /**
   * All others, in the order of revisions, and `notes` in the end: without them what goes is not found again. Each batch must be durable before the next one is handed over. The way to a version is
   * the change that came after it, so that one must not go first.
   */
  async *removals(notes: readonly Buffer[]): AsyncGenerator<DatabaseBatch, void, void> {
    yield* this.#before.takeAll();
    const { database, first: begin, pace, removalsMax } = this.#options;
    const removals = new Removals(database, removalsMax);
    const single = this.#singlesInOrder();
    let at = 0;
    try {
      let hasMore = true;
      for (let from = firstOfPack(begin); hasMore;) {
        const packs = this.#packsWithDead(from, PACKS_PER_READ);
        hasMore = packs.length === PACKS_PER_READ;
        from = (packs.at(-1) ?? 0) + PACK_REVISIONS;
        const partly = packs.filter((first) => !this.#isAllDead(first)).map(packKey);
        const found = partly.length === 0 ? [] : await database.getMany(partly);
        let read = 0;
        // Behind the last pack comes what is left of the others.
        for (const first of hasMore ? packs : [...packs, Infinity]) {
          for (; at < single.length && revisionOfChange(single[at] as Buffer) < first; at += 1) {
            removals.put(single[at] as Buffer, MARK);
            pace.passed(1);
            if (pace.isDue && (yield* this.#pause(removals))) return;
          }
          if (first === Infinity) break;
          pace.passed(PACK_REVISIONS);
          if (this.#isAllDead(first)) removals.del(packKey(first));
          else this.#removeFrom(packKey(first), found[read++], removals);
        }
        if (yield* this.#pause(removals)) return;
      }
      for (const note of notes) {
        removals.del(note);
        pace.passed(1);
        if (pace.isDue && (yield* this.#pause(removals))) return;
      }
      yield* removals.takeAll();
    } finally {
      await removals.close();
    }
  }

  async close(): Promise<void> {
    await this.#before.close();
  }

  #singlesInOrder(): Buffer[] {
    // As numbers: to compare so many keys would take a tenth of a second at once.
    const revisions = Float64Array.from(this.#single.keys()).sort();
    return Array.from(revisions, (revision) => this.#single.get(revision) ?? []).flat();
  }

  /** Hands out what is full, and rests if it is due. True when the window is to end. */
  async *#pause(removals: Removals): AsyncGenerator<DatabaseBatch, boolean, void> {
    yield* removals.takeFull();
    await this.#options.pace.rest();
    return this.#options.isStopped();
  }

  /** The first revisions of packs from which something is to be removed, ascending from `from` on, `count` of them or all that there are. */
  #packsWithDead(from: number, count: number): number[] {
    const { last } = this.#options;
    const packs: number[] = [];
    for (let first = from; first <= last && packs.length < count; first += PACK_REVISIONS)
      if (this.#dead.ofPack(first) !== 0) packs.push(first);
    return packs;
  }

  /** Nothing else is in the pack, and all of it was looked at. */
  #isAllDead(first: number): boolean {
    const { first: begin, last } = this.#options;
    const isWithin = first >= begin && first + PACK_REVISIONS - 1 <= last;
    return isWithin && this.#dead.ofPack(first) === this.#packed.ofPack(first);
  }

  #removeFrom(key: Buffer, pack: Buffer | undefined, removals: Removals): void {
    if (pack === undefined) return;
    const place = new ChangePlace();
    const left: Buffer[] = [];
    const dead: Buffer[] = [];
    for (let at = 0; at < pack.length; at = place.to) {
      place.read(pack, at);
      if (this.#dead.has(place.modRevision)) dead.push(pack.subarray(place.recordKeyFrom, place.headerFrom));
      else left.push(pack.subarray(at, place.to));
    }
    if (dead.length === 0) return;
    if (left.length === 0) removals.del(key);
    else if (left.length <= dead.length) removals.put(key, Buffer.concat(left));
    else for (const each of dead) removals.put(each, MARK);
  }
}
