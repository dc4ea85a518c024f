import { isPack, packKey, readPacked } from "../disk/change-packs.js";
import { ChangePlace, PACK_REVISIONS } from "../record/change-place.js";
import type { CollectionPace } from "./collection-pace.js";
import type { Database, DatabaseBatch, DatabaseIterator } from "../disk/database.js";
import { DeadChanges } from "./dead-changes.js";
import type { Garbage } from "./garbage.js";
import { NotedPacks, isNote } from "../disk/pack-notes.js";
import { RecordHeader, damaged } from "../record/record.js";
import { changesIn, isMark, keyBehindNumber, revisionOfChange } from "../record/record-keys.js";

/** A window has so many revisions for each removal that a batch may have: the more, the more packs go as a whole. */
const REVISIONS_PER_REMOVAL = 256;
/** Records that are read at once: packs, or single changes. */
const RECORDS_PER_READ = 64;
const READ_AHEAD_BYTES = 256 * 1024;
/** Packs of which notes speak are looked at together, so many at most. */
const NOTED_PACKS_PER_READ = 64;
/** Changes that were in no pack since their batch began or ended with them, the next pack, and its notes. */
const RECORDS_BETWEEN_NOTES = 2 * PACK_REVISIONS;
/** Notes of fewer packs behind one another are not used where batches have so many removals as they do by default. */
const NOTED_PACKS_MIN = 16;
const REMOVALS_PER_NOTED_PACK = 2_048;

/** Its key is not needed. */
const PACKED_CHANGE = { key: Buffer.alloc(0) };

export interface WindowOptions {
  /** It begins with the deletions of this revision, or with the record `next`, where the window before ended early. */
  readonly collected: number;
  readonly next: Buffer | null;
  /** The last revision that may be looked at. */
  readonly to: number;
  /** The deletions of this revision stay, so that a watch can begin there. The window that goes beyond it removes them. */
  readonly floor: number;
  /** Of a batch. */
  readonly removalsMax: number;
  readonly pace: CollectionPace;
  /** It is to end at once, and what it has not handed out by then is not to be removed. */
  readonly isStopped: () => boolean;
}

/**
 * Changes behind one another, and what they make useless: each the version of its key before it, and a deletion itself as well.
 *
 * All of them are gone over first, most by their notes alone, see `PackNotes`, and of a change that lies in one of the window's packs a bit says that it goes. Then a pack of which nothing is left goes
 * as one record, unseen, and one of which half is left is written anew. Where keys are put again and again that is nearly all of them. To remove each change by a record of its own took
 * 20 µs of CPU on each node, as much as the put had taken there, or more.
 */
export class CollectionWindow {
  readonly #database: Database;
  readonly #garbage: Garbage;
  readonly #collected: number;
  readonly #floor: number;
  readonly #first: number;
  readonly #last: number;
  /** The last revision of all that is to be looked at. */
  readonly #to: number;
  readonly #dead: DeadChanges;
  readonly #pace: CollectionPace;
  /** The last pack has changes behind `last`: the next window looks into it again. */
  #isAtEnd = false;
  /** Of records as LevelDB has them; null while notes are used. */
  #stored: DatabaseIterator | null = null;
  #recordsPerRead = RECORDS_PER_READ;
  /** What is used of the notes at hand: packs from `notedAt` to before `notedEnd`. */
  #noted: NotedPacks | null = null;
  #notedAt = 0;
  #notedEnd = 0;
  readonly #notedMin: number;
  /** The keys of all notes. */
  readonly #notes: Buffer[] = [];
  readonly #place = new ChangePlace();
  readonly #header = new RecordHeader();
  /** Where the next window begins when this one ends here; null: behind `last`. */
  next: Buffer | null = null;

  constructor(
    database: Database,
    garbage: Garbage,
    { collected, next, to, floor, removalsMax, pace, isStopped }: WindowOptions,
  ) {
    this.#database = database;
    this.#garbage = garbage;
    this.#pace = pace;
    this.#collected = collected;
    this.#floor = floor;
    const behind = next === null ? collected + 1 : revisionOfChange(next);
    this.#first = next === null ? Math.max(collected, 1) : behind;
    this.#to = to;
    this.#last = Math.min(to, behind + REVISIONS_PER_REMOVAL * removalsMax - 1);
    this.#dead = new DeadChanges({
      database,
      garbage,
      pace,
      first: this.#first,
      last: this.#last,
      removalsMax,
      isStopped,
    });
    this.next = next;
    this.#notedMin = Math.min(NOTED_PACKS_MIN, Math.ceil(removalsMax / REMOVALS_PER_NOTED_PACK));
  }

  /** Everything up to this revision is done with when all of `removals` is. */
  get collected(): number {
    return this.next === null ? this.#last : Math.max(this.#collected, revisionOfChange(this.next) - 1);
  }

  /** It had better end here. */
  get isFull(): boolean {
    return this.#dead.isFull;
  }

  /**
   * Looks at the changes that come next, in `count` records at most. Returns the newest deletion of each key among them; null at the end.
   * @throws {StoreCorruptError} there is something else.
   */
  async look(count: number): Promise<Map<string, number> | null> {
    const deletions = new Map<string, number>();
    if (this.#noted !== null) await this.#lookAtNoted(this.#noted, deletions);
    else if (!(await this.#lookAtStored(count, deletions))) return null;
    await this.#pace.rest();
    return deletions;
  }

  /** What is to be removed already, see `DeadChanges`. */
  removalsBefore(): Iterable<DatabaseBatch> {
    return this.#dead.removalsBefore();
  }

  /** What is to be removed in the end. */
  removals(): AsyncGenerator<DatabaseBatch, void, void> {
    return this.#dead.removals(this.#notes);
  }

  async close(): Promise<void> {
    await this.#stored?.close();
    await this.#dead.close();
  }

  /** False at the end. */
  async #lookAtStored(count: number, deletions: Map<string, number>): Promise<boolean> {
    this.#stored ??= this.#database.storedChanges({
      gte: this.next ?? packKey(this.#first),
      lt: changesIn(this.#last, this.#last + 1).lt,
      reverse: false,
      highWaterMarkBytes: READ_AHEAD_BYTES,
    });
    const records = await this.#stored.nextv(Math.min(count, this.#recordsPerRead));
    this.#recordsPerRead = RECORDS_PER_READ;
    const last = records.at(-1);
    if (last === undefined) {
      this.next = await this.#nextBehind();
      return false;
    }
    for (const [key, record] of records) {
      if (isNote(key, record)) {
        if (await this.#beginNoted(key, record)) return true;
      } else if (isPack(key, record)) this.#lookInto(record, deletions);
      else if (!isMark(record) && revisionOfChange(key) >= this.#first)
        this.#pass(record, { headerFrom: 0, to: record.length, key: keyBehindNumber(key) }, deletions);
    }
    this.next = this.#isAtEnd ? null : Buffer.concat([last[0], Buffer.alloc(1)]);
    return true;
  }

  /**
   * Where the next change lies that may be looked at, or behind the last of them. A restored store begins as many revisions further on as it was told to, and a window for each few million
   * of them would take seconds, or years.
   */
  async #nextBehind(): Promise<Buffer | null> {
    if (this.#isAtEnd || this.#last === this.#to) return null;
    const range = changesIn(this.#last + 1, this.#to + 1);
    const iterator = this.#database.storedChanges({ ...range, reverse: false, highWaterMarkBytes: 1 });
    try {
      const [next] = await iterator.nextv(1);
      return next === undefined ? range.lt : next[0];
    } finally {
      await iterator.close();
    }
  }

  /** Goes on by notes, if there are enough of them. The first pack stands before them, and was looked at. */
  async #beginNoted(key: Buffer, note: Buffer): Promise<boolean> {
    this.#notes.push(key);
    const noted = new NotedPacks(key, note, this.#database.location);
    const within = Math.floor((this.#last + 1 - noted.first) / PACK_REVISIONS);
    this.#notedEnd = Math.min(noted.length, within);
    this.#notedAt = 1;
    if (this.#notedEnd - 1 < this.#notedMin) return false;
    this.#noted = noted;
    this.next = packKey(noted.first + PACK_REVISIONS);
    await this.#stored?.close();
    this.#stored = null;
    return true;
  }

  /** Looks at noted packs, and into those that make anything else useless than changes in packs of the window: its key is there. */
  async #lookAtNoted(noted: NotedPacks, deletions: Map<string, number>): Promise<void> {
    const from = this.#notedAt;
    const to = Math.min(this.#notedEnd, from + NOTED_PACKS_PER_READ);
    const unsure: Buffer[] = [];
    for (let i = from; i < to; i++) {
      const first = noted.first + i * PACK_REVISIONS;
      this.#dead.addPack(first);
      if (!this.#isWithin(noted, i)) unsure.push(packKey(first));
    }
    const packs = unsure.length === 0 ? [] : await this.#database.getMany(unsure);
    let looked = 0;
    for (let i = from; i < to; i++) {
      const first = noted.first + i * PACK_REVISIONS;
      if (looked === unsure.length || revisionOfChange(unsure[looked] as Buffer) !== first) {
        this.#passNoted(noted, i);
        continue;
      }
      const pack = packs[looked++];
      // A window that was broken off removed it, and what it made useless before that.
      if (pack !== undefined) this.#lookInto(pack, deletions);
    }
    this.#notedAt = to;
    this.next = packKey(noted.first + to * PACK_REVISIONS);
    if (to < this.#notedEnd) return;
    this.#noted = null;
    this.#recordsPerRead = RECORDS_BETWEEN_NOTES;
  }

  /**
   * Whether all that the noted pack makes useless lies in packs of this window, so that no key is needed. Of any other revision nobody knows how many changes it had, and the note says which one is meant no
   * more closely than that.
   */
  #isWithin(noted: NotedPacks, index: number): boolean {
    if (noted.packBytes(index) === 0) return false;
    for (let place = 0; place < PACK_REVISIONS; place++) {
      const superseded = noted.superseded(index, place);
      if (superseded !== 0 && !this.#dead.isPacked(superseded)) return false;
    }
    return true;
  }

  #passNoted(noted: NotedPacks, index: number): void {
    const bytes = noted.packBytes(index) / PACK_REVISIONS;
    for (let place = 0; place < PACK_REVISIONS; place++) {
      this.#garbage.passed(noted.first + index * PACK_REVISIONS + place, bytes);
      const superseded = noted.superseded(index, place);
      if (superseded !== 0) this.#dead.add(superseded, PACKED_CHANGE);
    }
    this.#pace.passed(PACK_REVISIONS);
  }

  #lookInto(pack: Buffer, deletions: Map<string, number>): void {
    const place = this.#place;
    for (let at = 0; at < pack.length; at = place.to) {
      readPacked(pack, at, place, this.#database.location);
      const revision = place.modRevision;
      if (revision > this.#last) this.#isAtEnd = true;
      if (revision < this.#first || revision > this.#last) continue;
      this.#dead.addPacked(revision);
      this.#pass(pack, place, deletions);
    }
  }

  /** Notes what a change makes useless. Its record lies in [headerFrom, to), and its key is made only where it is needed. */
  #pass(
    bytes: Buffer,
    change: Pick<ChangePlace, "headerFrom" | "to" | "key">,
    deletions: Map<string, number>,
  ): void {
    this.#pace.passed(1);
    const header = this.#header;
    const fault = header.read(bytes, change.headerFrom, change.to);
    if (fault !== null) throw damaged(this.#database.location, change.key.toString("latin1"), fault);
    const { modRevision, previous, version } = header;
    if (modRevision <= this.#collected) {
      if (version === 0) this.#dead.add(modRevision, change);
      return;
    }
    this.#garbage.passed(modRevision, change.to - change.headerFrom);
    // Before a key's first put stands its deletion, which went by itself: another removal of it would stay for good.
    if (previous !== 0 && version !== 1) this.#dead.add(previous, change);
    if (version > 0) return;
    if (modRevision < this.#floor) this.#dead.add(modRevision, change);
    deletions.set(change.key.toString("latin1"), modRevision);
  }
}
