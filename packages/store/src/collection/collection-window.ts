import { tunable } from "@raftkv/base";
import { isPack, packKey, readPacked } from "../disk/packs/change-packs.js";
import { ChangeRef, PACK_REVISIONS } from "../record/change-ref.js";
import type { CollectionPace } from "./collection-pace.js";
import type { Database, DatabaseBatch, DatabaseIterator } from "../disk/database.js";
import { DeadChanges } from "./dead-changes.js";
import type { Garbage } from "./garbage.js";
import { NotedPacks, isNote } from "../disk/packs/pack-notes.js";
import { RecordHeader, damaged } from "../record/record.js";
import { changesIn, isMark, userKeyOf, revisionOfChange } from "../record/record-keys.js";

/** A window spans up to `removalsMax` × this many revisions. A larger window can delete more packs whole. */
const REVISIONS_PER_REMOVAL = tunable(256, [4]);
const RECORDS_PER_READ = 64;
const READ_AHEAD_BYTES = 256 * 1024;
const NOTED_PACKS_PER_READ = 64;
/**
 * The size of the first read after a note. The read only has to reach the next note, and usually just one pack and a
 * few unpacked changes come before that note.
 */
const RECORDS_BETWEEN_NOTES = 2 * PACK_REVISIONS;
/** A note is used only if it covers at least this many packs. The threshold is lower if `removalsMax` is small. */
const NOTED_PACKS_MIN = 16;
const REMOVALS_PER_NOTED_PACK = 2_048;

/** A placeholder for a change in a pack. Such a change is removed by its revision alone, so the key is empty. */
const PACKED_CHANGE = { key: Buffer.alloc(0) };

export interface WindowOptions {
  /**
   * The revision up to which earlier windows have collected. Deletions at exactly this revision may remain, so the
   * window starts there. If `next` is not null, the window starts at that LevelDB key instead.
   */
  readonly collected: number;
  readonly next: Buffer | null;
  readonly to: number;
  /** The compaction floor. Deletions at exactly this revision are kept, so that a watch can start at the floor. */
  readonly floor: number;
  readonly removalsMax: number;
  readonly pace: CollectionPace;
  /** Returns true if the collector is stopping. Removals that were not yielded yet are then dropped. */
  readonly isStopped: () => boolean;
}

/** A note that is being scanned. Its packs with the indexes [nextPack, packsEnd) remain to be processed. */
interface NoteScan {
  readonly noted: NotedPacks;
  nextPack: number;
  readonly packsEnd: number;
}

/**
 * Finds the garbage in a range of consecutive revisions (a window). Each change makes the previous version of its key
 * obsolete, and a deletion also makes itself obsolete.
 *
 * Most changes are stored in packs, which are LevelDB records that hold eight revisions each. A note (`PackNotes`) is a
 * small record that summarizes a series of packs by listing the revisions that their changes replace. The window reads
 * a note instead of its packs where possible, and marks the obsolete changes in a bitmap. `DeadChanges` then deletes or
 * rewrites whole packs. Removing each change separately would cost 20 µs of CPU, as much as a put.
 *
 * The caller repeats `scan` until the window ends or is full, and then writes the `removals`. The scan alternates
 * between two modes: it reads records through `#iterator`, or follows `#currentNote` while that is set. A note sorts
 * just after its first pack, so the iterator meets it on its way. After the note, a new iterator starts at `next`.
 *
 * In a change's header, `previous` is the revision of the key's previous change, or 0. `version` is 0 for a deletion,
 * and 1 for a put that creates the key. A note has no keys. It has that link as `superseded`, which is 0 if the
 * previous change is a deletion. It gives a `packBytes` of 0 for a pack that it cannot describe, such as one with a
 * deletion.
 */
export class CollectionWindow {
  readonly #database: Database;
  /** Only counts bytes, to decide where a LevelDB compaction pays. `#dead` holds the changes to remove. */
  readonly #garbage: Garbage;
  readonly #dead: DeadChanges;
  readonly #pace: CollectionPace;

  readonly #collectedBefore: number;
  readonly #floor: number;
  /** The window spans these revisions, both included. The first may be `#collectedBefore` (see `WindowOptions`). */
  readonly #firstRevision: number;
  readonly #lastRevision: number;
  /** The last revision of the whole collection run, which may be beyond this window. */
  readonly #runLastRevision: number;
  /** True if the last pack extends beyond `#lastRevision`, in which case the next window reads it again. */
  #endsInsidePack = false;

  /** The iterator over raw LevelDB records, or null while a note is being scanned. */
  #iterator: DatabaseIterator | null = null;
  #iteratorFactor = 1;
  /** It grows gradually, because the records after a note are read in vain. */
  #recordsPerRead = RECORDS_PER_READ;
  #currentNote: NoteScan | null = null;
  readonly #notedPacksMin: number;
  /** The notes met so far, used or not. They are deleted with the garbage. */
  readonly #noteKeys: Buffer[] = [];
  readonly #ref = new ChangeRef();
  readonly #header = new RecordHeader();
  /**
   * The key at which the scan goes on, in this window or in the next. It is null before the first scan of a window that
   * starts at `collected`, and may be null again once the scan has reached `#lastRevision`.
   */
  next: Buffer | null = null;

  constructor(
    database: Database,
    garbage: Garbage,
    { collected, next, to, floor, removalsMax, pace, isStopped }: WindowOptions,
  ) {
    this.#database = database;
    this.#garbage = garbage;
    this.#pace = pace;
    this.#collectedBefore = collected;
    this.#floor = floor;
    const firstUncollected = next === null ? collected + 1 : revisionOfChange(next);
    this.#firstRevision = next === null ? Math.max(collected, 1) : firstUncollected;
    this.#runLastRevision = to;
    this.#lastRevision = Math.min(to, firstUncollected + REVISIONS_PER_REMOVAL * removalsMax - 1);
    this.#dead = new DeadChanges({
      database,
      garbage,
      pace,
      first: this.#firstRevision,
      last: this.#lastRevision,
      removalsMax,
      isStopped,
    });
    this.next = next;
    this.#notedPacksMin = Math.min(NOTED_PACKS_MIN, Math.ceil(removalsMax / REMOVALS_PER_NOTED_PACK));
  }

  /** The revision up to which collection is complete once all `removals` are written. */
  get collected(): number {
    return this.next === null
      ? this.#lastRevision
      : Math.max(this.#collectedBefore, revisionOfChange(this.next) - 1);
  }

  get isFull(): boolean {
    return this.#dead.isFull;
  }

  /**
   * Scans up to `count` more records. Returns a map from each key deleted in those records to the revision of its
   * newest deletion. Returns null at the end of the window.
   * @throws {StoreCorruptError} a record is malformed.
   */
  async scan(count: number): Promise<Map<string, number> | null> {
    const deletions = new Map<string, number>();
    if (this.#currentNote !== null) await this.#scanNote(this.#currentNote, deletions);
    else if (!(await this.#scanRecords(count, deletions))) return null;
    await this.#pace.rest();
    return deletions;
  }

  /** Returns the full batches of removals below the window's first revision. They may be written during the scan. */
  removalsBefore(): Iterable<DatabaseBatch> {
    return this.#dead.removalsBefore();
  }

  removals(): AsyncGenerator<DatabaseBatch, void, void> {
    return this.#dead.removals(this.#noteKeys);
  }

  async close(): Promise<void> {
    await this.#iterator?.close();
    await this.#dead.close();
  }

  /** Returns false at the end of the window. */
  async #scanRecords(count: number, deletions: Map<string, number>): Promise<boolean> {
    const { stepFactor } = this.#pace;
    // An iterator's read-ahead is fixed, so larger steps need a new one.
    if (stepFactor > this.#iteratorFactor && this.next !== null) await this.#closeIterator();
    if (this.#iterator === null) this.#iteratorFactor = stepFactor;
    this.#iterator ??= this.#database.storedChanges({
      gte: this.next ?? packKey(this.#firstRevision),
      lt: changesIn(this.#lastRevision, this.#lastRevision + 1).lt,
      reverse: false,
      highWaterMarkBytes: READ_AHEAD_BYTES * stepFactor,
    });
    const records = await this.#iterator.nextv(Math.min(count, this.#recordsPerRead));
    this.#recordsPerRead = Math.min(4 * this.#recordsPerRead, RECORDS_PER_READ * stepFactor ** 2);
    const lastRecord = records.at(-1);
    if (lastRecord === undefined) {
      this.next = await this.#keyAfterWindow();
      return false;
    }
    for (const [key, record] of records) {
      if (!isNote(key, record)) {
        this.#scanRecord(key, record, deletions);
        continue;
      }
      // The remaining records are dropped, because the scan comes to them again through the note or after it.
      const followsNote = await this.#beginNote(key, record);
      if (followsNote) return true;
    }
    // Appending a zero byte gives the smallest key after the last one read.
    this.next = this.#endsInsidePack ? null : Buffer.concat([lastRecord[0], Buffer.alloc(1)]);
    return true;
  }

  #scanRecord(key: Buffer, record: Buffer, deletions: Map<string, number>): void {
    if (isPack(key, record)) {
      this.#scanPack(record, deletions);
      return;
    }
    if (isMark(record) || revisionOfChange(key) < this.#firstRevision) return;
    const change = { headerFrom: 0, to: record.length, key: userKeyOf(key) };
    this.#visitChange(record, change, key.length, deletions);
  }

  /**
   * Returns the key of the first change after this window, or the run's end key if no change is left. This skips gaps
   * in the revisions. A restore can create a gap of any size, and crossing it window by window could take years.
   * Returns null if the run ends here, or if the last pack continues in the next window.
   */
  async #keyAfterWindow(): Promise<Buffer | null> {
    if (this.#endsInsidePack || this.#lastRevision === this.#runLastRevision) return null;
    const range = changesIn(this.#lastRevision + 1, this.#runLastRevision + 1);
    const iterator = this.#database.storedChanges({ ...range, reverse: false, highWaterMarkBytes: 1 });
    try {
      const [next] = await iterator.nextv(1);
      return next === undefined ? range.lt : next[0];
    } finally {
      await iterator.close();
    }
  }

  /**
   * Switches to scanning a note, unless it covers too few packs. Returns true if it switched. The scan skips the note's
   * first pack, which sorts before the note in LevelDB and has therefore been scanned already.
   */
  async #beginNote(key: Buffer, note: Buffer): Promise<boolean> {
    this.#noteKeys.push(key);
    const noted = new NotedPacks(key, note, this.#database.location);
    const packsInWindow = Math.floor((this.#lastRevision + 1 - noted.first) / PACK_REVISIONS);
    const packsEnd = Math.min(noted.length, packsInWindow);
    const nextPack = 1;
    if (packsEnd - nextPack < this.#notedPacksMin) return false;
    this.#currentNote = { noted, nextPack, packsEnd };
    this.next = packKey(firstRevisionOf(noted, nextPack));
    await this.#closeIterator();
    return true;
  }

  async #closeIterator(): Promise<void> {
    await this.#iterator?.close();
    this.#iterator = null;
  }

  /** Processes the next packs of a note. A pack itself is read only if `#isNoteEnough` returns false for it. */
  async #scanNote(scan: NoteScan, deletions: Map<string, number>): Promise<void> {
    const { noted, nextPack: from, packsEnd } = scan;
    const to = Math.min(packsEnd, from + NOTED_PACKS_PER_READ * this.#pace.stepFactor);

    const indexesToRead: number[] = [];
    for (let index = from; index < to; index++) {
      this.#dead.addPack(firstRevisionOf(noted, index));
      if (!this.#isNoteEnough(noted, index)) indexesToRead.push(index);
    }
    const keysToRead = indexesToRead.map((index) => packKey(firstRevisionOf(noted, index)));
    const packs = keysToRead.length === 0 ? [] : await this.#database.getMany(keysToRead);

    // The packs are visited in order. `indexesToRead[packsUsed]` is the next one that had to be read.
    let packsUsed = 0;
    for (let index = from; index < to; index++) {
      if (indexesToRead[packsUsed] !== index) {
        this.#visitNotedPack(noted, index);
        continue;
      }
      const pack = packs[packsUsed++];
      // A pack can be missing if an earlier, interrupted run deleted it. That run removed the versions that the pack's
      // changes replaced before it deleted the pack, so there is nothing left to do.
      if (pack !== undefined) this.#scanPack(pack, deletions);
    }

    scan.nextPack = to;
    this.next = packKey(firstRevisionOf(noted, to));
    if (to < packsEnd) return;
    this.#currentNote = null;
    this.#recordsPerRead = RECORDS_BETWEEN_NOTES;
  }

  /**
   * Returns true if the pack at `index` can be processed from the note alone. The note lists the revisions that the
   * pack's changes replace, but not the keys. A revision is enough if it is in a pack of this window, because a packed
   * revision has exactly one change.
   */
  #isNoteEnough(noted: NotedPacks, index: number): boolean {
    if (noted.packBytes(index) === 0) return false;
    for (let i = 0; i < PACK_REVISIONS; i++) {
      const superseded = noted.superseded(index, i);
      if (superseded !== 0 && !this.#dead.isPacked(superseded)) return false;
    }
    return true;
  }

  #visitNotedPack(noted: NotedPacks, index: number): void {
    const bytes = noted.packBytes(index) / PACK_REVISIONS;
    for (let i = 0; i < PACK_REVISIONS; i++) {
      this.#garbage.passed(firstRevisionOf(noted, index) + i, bytes);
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
      if (revision > this.#lastRevision) this.#endsInsidePack = true;
      if (revision < this.#firstRevision || revision > this.#lastRevision) continue;
      this.#dead.addPacked(revision);
      this.#visitChange(pack, ref, ref.headerFrom - ref.from, deletions);
    }
  }

  /** Records the versions that a change makes obsolete. `change.key` allocates, so it is read only when needed. */
  #visitChange(
    bytes: Buffer,
    change: Pick<ChangeRef, "headerFrom" | "to" | "key">,
    keyBytes: number,
    deletions: Map<string, number>,
  ): void {
    this.#pace.passed(1);
    const header = this.#header;
    const fault = header.read(bytes, change.headerFrom, change.to);
    if (fault !== null) throw damaged(this.#database.location, change.key.toString("latin1"), fault);
    const { modRevision, previous, version } = header;
    // An earlier window has handled this revision. If the floor was here then, that window kept the deletions.
    if (modRevision <= this.#collectedBefore) {
      if (version === 0) this.#dead.add(modRevision, change);
      return;
    }
    this.#garbage.passed(modRevision, keyBytes + change.to - change.headerFrom, change);
    // Mark the key's previous change as obsolete. Skip this if the key was just created (version 1). Its previous
    // change is then a deletion, and the scan has already marked that deletion. A second mark could leave a placeholder
    // record (`MARK`) in LevelDB forever.
    if (previous !== 0 && version !== 1) this.#dead.add(previous, change);
    if (version > 0) return;
    if (modRevision < this.#floor) this.#dead.add(modRevision, change);
    deletions.set(change.key.toString("latin1"), modRevision);
  }
}

function firstRevisionOf(noted: NotedPacks, packIndex: number): number {
  return noted.first + packIndex * PACK_REVISIONS;
}
