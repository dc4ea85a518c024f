import type { Checkpoint } from "../checkpoint/checkpoint-file.js";
import { CollectionDue } from "./collection-due.js";
import { CollectionPace } from "./collection-pace.js";
import { CollectionWindow } from "./collection-window.js";
import type { DatabaseBatch } from "../disk/database.js";
import { Garbage } from "./garbage.js";
import type { Revisions } from "./garbage.js";
import { lookAtHistory } from "./history-look.js";
import type { HistoryLook } from "./history-look.js";
import type { LatestVersions } from "../memory/latest-versions.js";
import { writeApart } from "../disk/make-durable.js";
import type { DurabilityTarget } from "../disk/make-durable.js";
import { decodeRecord } from "../record/record.js";
import { changesIn, latestKey } from "../record/record-keys.js";
import type { Position } from "../record/position.js";
import type { RevisionPins } from "../read/revision-pins.js";
import { asError } from "../bytes/errors.js";
import { performance } from "../bytes/timers.js";

/** The latest versions of so many are removed in one turn, when the batch is handed over. */
const TOMBSTONES_PER_STEP = 4_096;
/** Of history at which nobody looked. */
const UNSEEN: HistoryLook = { changes: 0, bytes: 0, diskBytes: 0 };

export interface CollectorSource extends DurabilityTarget {
  readonly latest: LatestVersions;
  readonly position: Position;
  readonly pins: RevisionPins;
  /** Keys whose deletion is about to be collected. A change of the key takes it out. */
  readonly leaving: Set<string>;
  readonly collectedPerStep: number;
  readonly tableBytes: number;
  /** The checkpoint in the D file. */
  readonly recorded: () => Checkpoint | null;
  readonly onFailure: (error: Error) => void;
}

/**
 * Removes, in the background, the history that the compaction floor made useless (S8): of each key what is older than its
 * newest version at or below the floor, and that one too when it is a deletion below the floor.
 *
 * It goes by the floor in the D file (S4): a return leads there at worst, and what it needs (of each key the newest version at
 * or below D) is newer than everything that goes, or a deletion, which is as good as nothing. And it goes no further
 * than the lowest revision that is being read.
 *
 * It walks through the changes up to the floor, oldest first, a window at a time, see `CollectionWindow`: in batches, each of which is durable before the next one is handed
 * over. A deletion goes in the batch of the version before it, or later (S4). A window that is done again removes nothing that is there.
 *
 * When it has come to the end, the tables of what it removed are merged, see Garbage.
 */
export class Collector {
  readonly #source: CollectorSource;
  readonly #garbage: Garbage;
  /** What is to be merged next, and waits for room or for a snapshot to be closed. */
  #due: Revisions | null = null;
  #surveyed = false;
  #collected: number;
  /** The record that the next window begins with, where one ended early. */
  #next: Buffer | null = null;
  #running: Promise<void> | null = null;
  #stopped = false;
  readonly #when: CollectionDue;
  readonly #pace: CollectionPace;
  /** It is to collect up to this revision. */
  #goal = 0;
  /** Beyond that there is too little for now. Reads that end by the thousand do not ask again: the next checkpoint does, or a quiet minute. */
  #isPutOff = false;
  /** There was no room to merge what is due. Reads do not ask again here either. */
  #lacksRoom = false;
  #isWoken = false;

  constructor(source: CollectorSource) {
    this.#source = source;
    this.#garbage = new Garbage(source);
    this.#collected = source.recorded()?.collected ?? 0;
    source.pins.onRelease = () => this.wake();
    this.#when = new CollectionDue({ ...source, onQuiet: () => this.#lookAgain() });
    this.#pace = new CollectionPace({
      position: source.position,
      writtenPerMs: () => this.#when.writtenPerMs,
      changesPerRevision: () => this.#garbage.recordsPerRevision,
      isStopped: () => this.#stopped,
    });
  }

  /**
   * Windows up to this revision are done: a checkpoint that is sampled now makes them durable, and may
   * record it (S4).
   */
  get collected(): number {
    return this.#collected;
  }

  /** A checkpoint was recorded. */
  checkpointed(): void {
    if (this.#stopped) return;
    this.#when.checkpointed();
    this.#lookAgain();
    // What was removed before the opening may still take its room. It can wait until the start is over.
    if (!this.#surveyed) this.#running ??= this.#run();
  }

  #lookAgain(): void {
    this.#isPutOff = false;
    this.#lacksRoom = false;
    this.wake();
  }

  /** Goes on if there is something to collect. Called when a read ended as well. */
  wake(): void {
    this.#isWoken = true;
    if (this.#stopped || this.#running !== null) return;
    if (this.#limit() > this.#collected || this.#nextMerge() !== null) this.#running = this.#run();
  }

  /** Resolves when it has stopped, which may be in the middle of a window. */
  async stop(): Promise<void> {
    this.#stopped = true;
    this.#when.stop();
    await this.#running;
  }

  /** Up to which revision it may collect now. */
  #limit(): number {
    const { pins, recorded } = this.#source;
    return Math.min(recorded()?.floor ?? 0, pins.lowest, this.#isPutOff ? this.#goal : Infinity);
  }

  async #run(): Promise<void> {
    try {
      if (!this.#surveyed) await this.#survey();
      while (!this.#stopped) {
        // Whatever wakes it from here on brings another look.
        this.#isWoken = false;
        const limit = this.#limit();
        if (this.#collected >= this.#goal && limit > this.#collected)
          if (await this.#when.isDue(this.#collected, limit)) {
            this.#goal = limit;
            this.#pace.begin(limit - this.#collected);
          } else this.#isPutOff = true;
        const to = Math.min(limit, this.#goal);
        if (to > this.#collected) await this.#step(to);
        else if (!(await this.#mergeNext()) && !this.#isWoken) break;
      }
    } catch (error) {
      this.#source.onFailure(asError(error));
    } finally {
      this.#source.leaving.clear();
      this.#running = null;
    }
  }

  /** Once, behind the first checkpoint, or before that when there is something to do. */
  async #survey(): Promise<void> {
    this.#surveyed = true;
    const { database } = this.#source;
    await this.#garbage.survey(this.#collected + 1, {
      sizeOf: (from, to) => {
        const { gte, lt } = changesIn(from, to);
        return database.approximateSize(gte, lt);
      },
      look: async (from, to) => {
        if (this.#stopped) return UNSEEN;
        const found = await lookAtHistory(database, from, to);
        this.#pace.passed(found.changes);
        await this.#pace.rest();
        return found;
      },
    });
  }

  /** False when nothing is to be merged, or there is no room to. */
  async #mergeNext(): Promise<boolean> {
    const due = this.#nextMerge();
    if (due === null) return false;
    this.#lacksRoom = !(await this.#hasRoomFor(due));
    if (this.#lacksRoom) return false;
    const beginMs = performance.now();
    await this.#merge(due);
    await this.#pace.restBehindMerge(due.records, performance.now() - beginMs);
    return true;
  }

  /** While a snapshot is open LevelDB drops nothing that the snapshot sees: a merge would write all of it once more. */
  #nextMerge(): Revisions | null {
    if (this.#source.pins.hasSnapshot) return null;
    if (this.#lacksRoom) return null;
    this.#due ??= this.#garbage.takeDue();
    return this.#due;
  }

  /** A merge takes its room twice until it is over (W12). If there is too little it waits, and is looked at again with the next checkpoint. */
  async #hasRoomFor({ bytes }: Revisions): Promise<boolean> {
    const { database, fileSystem } = this.#source;
    return 2 * bytes <= (await fileSystem.freeBytes(database.location));
  }

  /** Gives back the room of what was removed, a piece of it. */
  async #merge({ from, to }: Revisions): Promise<void> {
    const { database, pins } = this.#source;
    const { gte, lt } = changesIn(from, to);
    for await (const batch of database.repackedChanges(gte, lt, () => database.batch())) {
      await this.#remove(batch);
      // It stays due.
      if (this.#stopped || pins.hasSnapshot) return;
    }
    this.#due = null;
    await database.mergeChanges(gte, lt);
  }

  async #step(to: number): Promise<void> {
    const { database, leaving, collectedPerStep, recorded } = this.#source;
    const window = new CollectionWindow(database, this.#garbage, {
      collected: this.#collected,
      next: this.#next,
      to,
      floor: recorded()?.floor ?? 0,
      removalsMax: collectedPerStep,
      pace: this.#pace,
      isStopped: () => this.#stopped,
    });
    try {
      while (!window.isFull && leaving.size < TOMBSTONES_PER_STEP) {
        const deletions = await window.look(collectedPerStep);
        if (deletions === null) break;
        await this.#keepLeaving(deletions);
        for (const batch of window.removalsBefore()) await this.#remove(batch);
        if (this.#stopped) return;
      }
      if (leaving.size > 0) await this.#removeLeaving();
      for await (const batch of window.removals()) {
        await this.#remove(batch);
        if (this.#stopped) return;
      }
      // It may have ended early for that.
      if (this.#stopped) return;
      this.#next = window.collected < to ? window.next : null;
      this.#collected = window.collected;
    } finally {
      await window.close();
    }
  }

  /**
   * Removes the latest versions of the keys that are leaving, durably: the way to each is its deletion's change, which goes next. A key is changed
   * before the turn of the call, and is not leaving any more, or it is changed behind this.
   */
  async #removeLeaving(): Promise<void> {
    const { database, queue, leaving } = this.#source;
    const batch = database.batch();
    for (const name of leaving) batch.del(latestKey(Buffer.from(name, "latin1")));
    leaving.clear();
    await queue.writeAside(batch, true);
  }

  /** Durable when it resolves: the next batch must not be there without this one, see `DeadChanges`. */
  async #remove(batch: DatabaseBatch): Promise<void> {
    await writeApart(this.#source, batch);
  }

  /** Those of which the deletion is still the latest version; a later put or delete stands in its place otherwise. */
  async #keepLeaving(tombstones: ReadonlyMap<string, number>): Promise<void> {
    const { database, latest, leaving } = this.#source;
    const unknown: string[] = [];
    for (const [name, revision] of tombstones) {
      const cached = latest.peek(Buffer.from(name, "latin1"));
      if (cached === null) unknown.push(name);
      if (cached === null || cached.modRevision === revision) leaving.add(name);
      else leaving.delete(name);
    }
    if (unknown.length === 0) return;
    // What memory does not have, the disk has as it is; a change meanwhile takes the key out.
    const records = await database.getMany(unknown.map((name) => latestKey(Buffer.from(name, "latin1"))));
    for (const [i, name] of unknown.entries()) {
      const record = records[i];
      const found = record === undefined ? null : decodeRecord(name, record, database.location);
      if (found?.modRevision !== tombstones.get(name)) leaving.delete(name);
    }
  }
}
