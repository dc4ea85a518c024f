import { isPack, packKey, readPacked } from "../disk/change-packs.js";
import { ChangeRef, PACK_REVISIONS } from "../record/change-ref.js";
import type { CollectionPace } from "./collection-pace.js";
import type { Database, DatabaseBatch, DatabaseIterator } from "../disk/database.js";
import { DeadChanges } from "./dead-changes.js";
import type { Garbage } from "./garbage.js";
import { NotedPacks, isNote } from "../disk/pack-notes.js";
import { RecordHeader, damaged } from "../record/record.js";
import { changesIn, isMark, userKeyOf, revisionOfChange } from "../record/record-keys.js";

/** A window spans this many revisions per removal allowed in a batch. Larger windows delete more packs whole. */
const REVISIONS_PER_REMOVAL = 256;
/** Each record is a pack or a single change. */
const RECORDS_PER_READ = 64;
const READ_AHEAD_BYTES = 256 * 1024;
const NOTED_PACKS_PER_READ = 64;
/** Two notes are typically separated by the unpacked changes at a batch boundary, one pack and the next note. */
const RECORDS_BETWEEN_NOTES = 2 * PACK_REVISIONS;
/** With the default batch size, notes that cover fewer consecutive packs than this are ignored. */
const NOTED_PACKS_MIN = 16;
const REMOVALS_PER_NOTED_PACK = 2_048;

/** Stands in for a packed change, whose key is not needed to remove it. */
const PACKED_CHANGE = { key: Buffer.alloc(0) };

export interface WindowOptions {
  /** The window starts with the deletions at this revision, or at the key `next` if the last window stopped early. */
  readonly collected: number;
  readonly next: Buffer | null;
  /** The last revision that may be scanned. */
  readonly to: number;
  /** Deletions at this revision are kept so that a watch can start there. They are removed once the floor rises. */
  readonly floor: number;
  /** The maximum number of removals per batch. */
  readonly removalsMax: number;
  readonly pace: CollectionPace;
  /** Returns true if the window must stop now and drop the removals it has not yielded yet. */
  readonly isStopped: () => boolean;
}

/**
 * Finds the garbage in a range of consecutive revisions. Each change makes the previous version of its key obsolete,
 * and a deletion also makes itself obsolete.
 *
 * The window first scans all changes, mostly by reading only their `PackNotes`, and marks obsolete packed changes in a
 * bitmap. `DeadChanges` then deletes or rewrites whole packs. When keys are overwritten repeatedly, this covers nearly
 * all garbage. Removing each change individually would cost 20 µs of CPU, at least as much as the put itself.
 */
export class CollectionWindow {
  readonly #database: Database;
  readonly #garbage: Garbage;
  readonly #collected: number;
  readonly #floor: number;
  readonly #first: number;
  readonly #last: number;
  /** The last revision of the whole collection run, which may be beyond this window. */
  readonly #to: number;
  readonly #dead: DeadChanges;
  readonly #pace: CollectionPace;
  /** True if the last pack extends beyond `#last`, in which case the next window reads it again. */
  #isAtEnd = false;
  /** The iterator over raw LevelDB records, or null while notes are being used. */
  #stored: DatabaseIterator | null = null;
  #recordsPerRead = RECORDS_PER_READ;
  /** The current notes. The packs in [#notedAt, #notedEnd) remain to be processed. */
  #noted: NotedPacks | null = null;
  #notedAt = 0;
  #notedEnd = 0;
  readonly #notedMin: number;
  /** The keys of all notes seen in this window. */
  readonly #notes: Buffer[] = [];
  readonly #ref = new ChangeRef();
  readonly #header = new RecordHeader();
  /** The key at which the next window starts if this one stops now. Null means after `#last`. */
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

  /** The revision up to which collection is complete once all `removals` are written. */
  get collected(): number {
    return this.next === null ? this.#last : Math.max(this.#collected, revisionOfChange(this.next) - 1);
  }

  get isFull(): boolean {
    return this.#dead.isFull;
  }

  /**
   * Scans up to `count` more records. Returns the revision of each key's newest deletion among them, or null at the end
   * of the window.
   * @throws {StoreCorruptError} a record is malformed.
   */
  async scan(count: number): Promise<Map<string, number> | null> {
    const deletions = new Map<string, number>();
    if (this.#noted !== null) await this.#scanNoted(this.#noted, deletions);
    else if (!(await this.#scanStored(count, deletions))) return null;
    await this.#pace.rest();
    return deletions;
  }

  removalsBefore(): Iterable<DatabaseBatch> {
    return this.#dead.removalsBefore();
  }

  removals(): AsyncGenerator<DatabaseBatch, void, void> {
    return this.#dead.removals(this.#notes);
  }

  async close(): Promise<void> {
    await this.#stored?.close();
    await this.#dead.close();
  }

  /** Returns false at the end of the window. */
  async #scanStored(count: number, deletions: Map<string, number>): Promise<boolean> {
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
      this.next = await this.#keyAfterWindow();
      return false;
    }
    for (const [key, record] of records) {
      if (isNote(key, record)) {
        if (await this.#beginNoted(key, record)) return true;
      } else if (isPack(key, record)) this.#scanPack(record, deletions);
      else if (!isMark(record) && revisionOfChange(key) >= this.#first)
        this.#pass(record, { headerFrom: 0, to: record.length, key: userKeyOf(key) }, deletions);
    }
    this.next = this.#isAtEnd ? null : Buffer.concat([last[0], Buffer.alloc(1)]);
    return true;
  }

  /**
   * Returns the key of the next change after this window, or the end key of the run. A restore can raise the revision
   * by any amount, and stepping through that gap window by window could take years.
   */
  async #keyAfterWindow(): Promise<Buffer | null> {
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

  /** Switches to notes if they cover enough packs. The first pack sorts before its note and was already scanned. */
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

  /** Processes noted packs. A pack is read only if its keys are needed, see `#isWithin`. */
  async #scanNoted(noted: NotedPacks, deletions: Map<string, number>): Promise<void> {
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
      // A missing pack was removed by an interrupted window, which had already removed the versions it superseded.
      if (pack !== undefined) this.#scanPack(pack, deletions);
    }
    this.#notedAt = to;
    this.next = packKey(noted.first + to * PACK_REVISIONS);
    if (to < this.#notedEnd) return;
    this.#noted = null;
    this.#recordsPerRead = RECORDS_BETWEEN_NOTES;
  }

  /**
   * Returns true if every version that the pack supersedes is in a pack of this window, so that its revision identifies
   * it. Any other revision may have several changes, and notes do not record keys.
   */
  #isWithin(noted: NotedPacks, index: number): boolean {
    if (noted.packBytes(index) === 0) return false;
    for (let i = 0; i < PACK_REVISIONS; i++) {
      const superseded = noted.superseded(index, i);
      if (superseded !== 0 && !this.#dead.isPacked(superseded)) return false;
    }
    return true;
  }

  #passNoted(noted: NotedPacks, index: number): void {
    const bytes = noted.packBytes(index) / PACK_REVISIONS;
    for (let i = 0; i < PACK_REVISIONS; i++) {
      this.#garbage.passed(noted.first + index * PACK_REVISIONS + i, bytes);
      const superseded = noted.superseded(index, i);
      if (superseded !== 0) this.#dead.add(superseded, PACKED_CHANGE);
    }
    this.#pace.passed(PACK_REVISIONS);
  }

  #scanPack(pack: Buffer, deletions: Map<string, number>): void {
    const ref = this.#ref;
    for (let at = 0; at < pack.length; at = ref.to) {
      readPacked(pack, at, ref, this.#database.location);
      const revision = ref.modRevision;
      if (revision > this.#last) this.#isAtEnd = true;
      if (revision < this.#first || revision > this.#last) continue;
      this.#dead.addPacked(revision);
      this.#pass(pack, ref, deletions);
    }
  }

  /** Records the versions that a change makes obsolete. `change.key` allocates, so it is read only when needed. */
  #pass(
    bytes: Buffer,
    change: Pick<ChangeRef, "headerFrom" | "to" | "key">,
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
    // Version 1 follows a deletion, which removes itself. A second removal mark for it would never be cleaned up.
    if (previous !== 0 && version !== 1) this.#dead.add(previous, change);
    if (version > 0) return;
    if (modRevision < this.#floor) this.#dead.add(modRevision, change);
    deletions.set(change.key.toString("latin1"), modRevision);
  }
}
