import { simulator, tunable } from "@raftkv/base";
import { performance } from "@raftkv/base/timers";
import type { Checkpoint } from "../checkpoint/checkpoint-file.js";
import { CollectionDue } from "./collection-due.js";
import { CollectionPace } from "./collection-pace.js";
import { CollectionWindow } from "./collection-window.js";
import type { DatabaseBatch } from "../disk/database.js";
import { Garbage, joined } from "./garbage.js";
import type { MergeRange } from "./garbage.js";
import { eachLiveChange, sampleHistory } from "./history-sample.js";
import type { HistorySample } from "./history-sample.js";
import type { LatestVersions } from "../memory/latest-versions.js";
import { writeIsolated } from "../disk/make-durable.js";
import type { DurabilityTarget } from "../disk/make-durable.js";
import { decodeRecord } from "../record/record.js";
import { changesIn, latestKey, revisionOfChange, userKeyOf } from "../record/record-keys.js";
import type { Position } from "../record/position.js";
import type { RevisionPins } from "../read/revision-pins.js";
import { asError } from "../bytes/errors.js";

/** Limits the deleted keys per window, because all their tombstones are removed in one event-loop turn. */
const TOMBSTONES_PER_STEP = tunable(4_096, [1]);
/** With less free space than this, a node may be refusing writes until the collector has freed some (W15). */
const URGENT_BYTES = 128 * 1024 * 1024;
/** The collector has lost ground once runs that follow each other without a break have grown by this factor. */
const LOST_GROUND_FACTOR = 1.5;
const EMPTY_SAMPLE: HistorySample = { changes: 0, bytes: 0, diskBytes: 0 };

export interface CollectorSource extends DurabilityTarget {
  readonly latest: LatestVersions;
  readonly position: Position;
  readonly pins: RevisionPins;
  /** The keys whose tombstones are about to be collected. Writing a key removes it from this set. */
  readonly collectable: Set<string>;
  readonly collectedPerStep: number;
  readonly tableBytes: number;
  /** Returns the last durable checkpoint. */
  readonly recorded: () => Checkpoint | null;
  readonly onFailure: (error: Error) => void;
}

/**
 * Garbage-collects compacted history in the background (S8). For each key, it finds the newest version at or below the
 * compaction floor and removes all older versions. If that version is a deletion below the floor, it is removed too.
 *
 * The collector uses the floor of the last durable checkpoint, so it never removes a put that a rollback needs (S4). It
 * also stops at the lowest revision that a read has pinned.
 *
 * Changes are processed oldest first, one `CollectionWindow` at a time. Repeating a window is harmless. A deletion is
 * never removed before the version that it hides (S4). Afterwards the collector frees the disk space with a "merge",
 * which is a manual LevelDB compaction (see `Garbage`).
 *
 * `#running` is the background loop, or null while the collector is idle. The loop works in runs: when `#trigger` finds
 * the garbage worth collecting, the loop sets `#goal`, and the run lasts until `#collected` has reached it.
 */
export class Collector {
  readonly #source: CollectorSource;
  #garbage: Garbage;
  readonly #trigger: CollectionDue;
  readonly #pace: CollectionPace;

  #running: Promise<void> | null = null;
  #stopped = false;
  #hasSurveyed = false;
  /**
   * An earlier process may have removed changes up to this revision without recording it. A scan does not see those, so
   * the survey is repeated once the collection has come this far. It is Infinity if there is no such doubt.
   */
  #surveyAgainAt: number;
  /** True if `wake` was called during the loop's current iteration, so that the loop must look for work again. */
  #isWoken = false;

  #collected: number;
  /** The revision up to which the current run collects. */
  #goal = 0;
  /** True if the garbage beyond `#goal` is not worth collecting yet. `#recheck` clears it. */
  #isDeferred = false;
  /** The key at which the next window starts, if the last window stopped early. */
  #nextWindowKey: Buffer | null = null;

  /** The size of the smallest run since the collector last had nothing to do. */
  #leastRunBytes = Infinity;
  #hasLostGround = false;

  /** The next ranges to merge. They may be waiting for disk space or for a LevelDB snapshot to close. */
  readonly #pendingMerges: MergeRange[] = [];
  /** True if the pending merge lacked disk space. `#recheck` clears it. */
  #lacksFreeSpace = false;

  constructor(source: CollectorSource) {
    this.#source = source;
    this.#garbage = new Garbage(source);
    this.#collected = source.recorded()?.collected ?? 0;
    const floor = source.recorded()?.floor ?? 0;
    this.#surveyAgainAt = floor > this.#collected ? floor : Infinity;
    source.pins.onRelease = () => this.wake();
    this.#trigger = new CollectionDue({ ...source, onQuiet: () => this.#recheck() });
    this.#pace = new CollectionPace({
      position: source.position,
      writtenPerMs: () => this.#trigger.writtenPerMs,
      changesPerRevision: () => this.#garbage.recordsPerRevision,
      isStopped: () => this.#stopped,
    });
  }

  /** The revision up to which collection is complete. A checkpoint sampled now may record it (S4). */
  get collected(): number {
    return this.#collected;
  }

  /** True while garbage arrives faster than even the largest steps remove it (C29). */
  get isBehind(): boolean {
    return this.#hasLostGround && this.#pace.isLate;
  }

  checkpointed(): void {
    if (this.#stopped) return;
    this.#trigger.checkpointed();
    this.#recheck();
  }

  wake(): void {
    this.#isWoken = true;
    if (this.#stopped || this.#running !== null) return;
    const hasWork = this.#collectableUpTo() > this.#collected || this.#nextMerge() !== null;
    if (hasWork || (this.#hasSurveyed && this.#isUpkeepDue)) this.#running = this.#run();
  }

  /** Resolves when the collector has stopped, possibly in the middle of a window. */
  async stop(): Promise<void> {
    this.#stopped = true;
    this.#trigger.stop();
    await this.#running;
  }

  #recheck(): void {
    this.#isDeferred = false;
    this.#lacksFreeSpace = false;
    this.wake();
    // The survey and the upkeep wait for a checkpoint or a quiet moment, so that they do not slow down startup.
    if (!this.#stopped && !this.#hasSurveyed) this.#running ??= this.#run();
  }

  get #isUpkeepDue(): boolean {
    const { database, pins } = this.#source;
    return !pins.hasSnapshot && database.upkeep?.isDue === true;
  }

  get #isBetweenRuns(): boolean {
    return this.#collected >= this.#goal;
  }

  #collectableUpTo(): number {
    const { pins, recorded } = this.#source;
    return Math.min(recorded()?.floor ?? 0, pins.lowest, this.#isDeferred ? this.#goal : Infinity);
  }

  /** The background loop. Each iteration tries its tasks in order of priority. It ends when nothing is due. */
  async #run(): Promise<void> {
    try {
      if (!this.#hasSurveyed) await this.#survey();
      while (!this.#stopped) {
        this.#isWoken = false;

        if (this.#isBetweenRuns && this.#collected >= this.#surveyAgainAt) {
          this.#surveyAgainAt = Infinity;
          this.#garbage = new Garbage(this.#source);
          await this.#survey();
        }

        // Only a merge frees disk space. Under steady writes the next run is always due, so the merges must go first.
        const mayMerge = this.#isBetweenRuns || this.#pace.isUrgent;
        if (mayMerge && this.#nextMerge() !== null && (await this.#mergeNext())) continue;

        const unprobed = this.#isBetweenRuns ? this.#garbage.unprobed() : null;
        if (unprobed !== null) {
          await this.#probe(unprobed);
          continue;
        }

        if (this.#isUpkeepDue && !this.#stopped) await this.#runUpkeep();
        if (this.#stopped) break;

        const limit = this.#collectableUpTo();
        if (this.#isBetweenRuns && limit > this.#collected) {
          const isWorthCollecting = await this.#trigger.isDue(this.#collected, limit);
          if (isWorthCollecting) await this.#beginRun(limit);
          else this.#isDeferred = true;
        }
        const to = Math.min(limit, this.#goal);
        if (to > this.#collected) {
          await this.#collectWindow(to);
          continue;
        }

        const hasMerged = await this.#mergeNext();
        if (!hasMerged && !this.#isWoken && !this.#isUpkeepDue) break;
      }
    } catch (error) {
      this.#source.onFailure(asError(error));
    } finally {
      this.#source.collectable.clear();
      this.#pace.end();
      this.#leastRunBytes = Infinity;
      this.#hasLostGround = false;
      this.#running = null;
    }
  }

  async #beginRun(goal: number): Promise<void> {
    const bytes = await this.#trigger.diskBytes(this.#collected, goal);
    this.#hasLostGround = bytes > LOST_GROUND_FACTOR * this.#leastRunBytes;
    this.#leastRunBytes = Math.min(this.#leastRunBytes, bytes);
    this.#goal = goal;
    this.#pace.begin(goal - this.#collected);
  }

  /** Estimates the disk space still used by records that were removed before the store was opened. */
  async #survey(): Promise<void> {
    this.#hasSurveyed = true;
    const { database } = this.#source;
    await this.#garbage.survey(this.#collected + 1, {
      sizeOf: (from, to) => {
        const { gte, lt } = changesIn(from, to);
        return database.approximateSize(gte, lt);
      },
      sample: async (from, to) => {
        if (this.#stopped) return EMPTY_SAMPLE;
        const historySample = await sampleHistory(database, from, to);
        this.#pace.passed(historySample.changes);
        await this.#pace.rest();
        return historySample;
      },
    });
  }

  /** Reads the live changes of a range that was collected before the store was opened, to learn their sizes. */
  async #probe({ from, to }: MergeRange): Promise<void> {
    const add = this.#garbage.probe(from);
    for await (const changes of eachLiveChange(this.#source.database, from, to)) {
      for (const [key, record] of changes)
        add(revisionOfChange(key), key.length + record.length, { key: userKeyOf(key) });
      this.#pace.passed(changes.length);
      await this.#pace.rest();
      if (this.#stopped) return;
    }
  }

  /** Runs one step of `LevelUpkeep`, which merges small LevelDB tables or reopens LevelDB (S20). */
  async #runUpkeep(): Promise<void> {
    const { database, fileSystem } = this.#source;
    const beginMs = performance.now();
    await database.upkeep?.step(() => fileSystem.freeBytes(database.location));
    if (this.#isUpkeepDue) await this.#pace.restAfterMerge(0, performance.now() - beginMs);
  }

  /** Returns false if there is nothing to merge or not enough disk space. */
  async #mergeNext(): Promise<boolean> {
    let range = this.#nextMerge();
    if (range === null) return false;
    const freeBytes = await this.#source.fileSystem.freeBytes(this.#source.database.location);
    this.#lacksFreeSpace = this.#spaceNeededFor(range) > freeBytes;
    if (this.#lacksFreeSpace) return false;
    this.#pace.resume();
    // A merge waits for five flushes whatever its size, so a late collector joins neighbouring ranges.
    let count = 1;
    for (; count < this.#pace.stepFactor; count += 1) {
      const next = this.#nextMerge(count);
      // The next range may begin inside this one, because it takes in the blocks that this merge will leave empty.
      if (next === null || next.from < range.from || next.from > range.to) break;
      if (this.#spaceNeededFor(joined(range, next)) + URGENT_BYTES > freeBytes) break;
      range = joined(range, next);
    }
    const beginMs = performance.now();
    if (await this.#merge(range)) this.#pendingMerges.splice(0, count);
    await this.#pace.restAfterMerge(range.records, performance.now() - beginMs);
    return true;
  }

  /**
   * Returns the range to merge after `skipped` others, or null. No merge starts while a LevelDB snapshot is open,
   * because the snapshot would keep the removed records on disk.
   */
  #nextMerge(skipped = 0): MergeRange | null {
    if (this.#source.pins.hasSnapshot) return null;
    if (this.#lacksFreeSpace) return null;
    const range = this.#pendingMerges[skipped] ?? this.#garbage.takeDue();
    if (range !== null) this.#pendingMerges[skipped] = range;
    return range;
  }

  /** Returns the free disk space that a merge needs: twice what it keeps, with the tables at its edges (W12). */
  #spaceNeededFor({ bytes, deadBytes }: MergeRange): number {
    return 2 * Math.min(bytes, bytes - deadBytes + 3 * this.#source.tableBytes);
  }

  /** Returns false if the merge must be retried later. */
  async #merge({ from, to }: MergeRange): Promise<boolean> {
    const { database, pins } = this.#source;
    const { gte, lt } = changesIn(from, to);
    for await (const batch of database.repackedChanges(
      gte,
      lt,
      () => database.batch(),
      this.#pace.stepFactor,
    )) {
      await this.#remove(batch);
      if (this.#stopped || pins.hasSnapshot) return false;
    }
    simulator?.mark("the collector merges a range of history");
    await (database.upkeep?.rewrite({ smallest: gte, largest: lt }) ?? database.mergeChanges(gte, lt));
    return true;
  }

  /** Collects one window of revisions, which ends at `to` at the latest. */
  async #collectWindow(to: number): Promise<void> {
    const { database, collectable, collectedPerStep, recorded } = this.#source;
    this.#pace.isUrgent = (await this.#source.fileSystem.freeBytes(database.location)) < URGENT_BYTES;
    this.#pace.resume();
    const window = new CollectionWindow(database, this.#garbage, {
      collected: this.#collected,
      next: this.#nextWindowKey,
      to,
      floor: recorded()?.floor ?? 0,
      removalsMax: collectedPerStep,
      pace: this.#pace,
      isStopped: () => this.#stopped,
    });
    try {
      while (!window.isFull && collectable.size < TOMBSTONES_PER_STEP) {
        const deletions = await window.scan(collectedPerStep);
        if (deletions === null) break;
        await this.#addCollectable(deletions);
        for (const batch of window.removalsBefore()) await this.#remove(batch);
        if (this.#stopped) return;
      }
      if (collectable.size > 0) await this.#removeCollectable();
      for await (const batch of window.removals()) {
        await this.#remove(batch);
        if (this.#stopped) return;
      }
      // `removals` may have returned early because of the stop, so the window must not count as complete.
      if (this.#stopped) return;
      this.#nextWindowKey = window.collected < to ? window.next : null;
      simulator?.mark("a window of the collector ends early", window.collected < to);
      this.#collected = window.collected;
    } finally {
      await window.close();
    }
  }

  /** Adds to `collectable` the keys whose tombstone is still their latest version. */
  async #addCollectable(tombstones: ReadonlyMap<string, number>): Promise<void> {
    const { database, latest, collectable } = this.#source;
    const uncachedNames: string[] = [];
    for (const [name, revision] of tombstones) {
      const cached = latest.peek(Buffer.from(name, "latin1"));
      if (cached === null) uncachedNames.push(name);
      if (cached === null || cached.modRevision === revision) collectable.add(name);
      else collectable.delete(name);
    }
    if (uncachedNames.length === 0) return;
    // The `uncachedNames` are not in memory, so their records on disk are current. If such a key is written during
    // the lookup, the write removes the key from `collectable`.
    const records = await database.getMany(
      uncachedNames.map((name) => latestKey(Buffer.from(name, "latin1"))),
    );
    for (const [i, name] of uncachedNames.entries()) {
      const record = records[i];
      const storedVersion = record === undefined ? null : decodeRecord(name, record, database.location);
      if (storedVersion?.modRevision !== tombstones.get(name)) collectable.delete(name);
    }
  }

  /**
   * Durably removes the tombstones of the keys in `collectable` from the tables of latest versions. The collector finds
   * a tombstone only by scanning the matching deletion in the history, so the tombstone must be removed first.
   *
   * This cannot erase a concurrent put of the same key. A put before this call has taken the key out of `collectable`,
   * and a put after this call is queued behind the batch.
   */
  async #removeCollectable(): Promise<void> {
    const { database, queue, collectable } = this.#source;
    const batch = database.batch();
    for (const name of collectable) batch.del(latestKey(Buffer.from(name, "latin1")));
    collectable.clear();
    simulator?.mark("the collector removes tombstones");
    await queue.writeAside(batch, true);
  }

  /**
   * Writes the batch durably. Otherwise a crash could lose this batch but keep a later one, which would break the order
   * that `DeadChanges.removals` requires.
   */
  async #remove(batch: DatabaseBatch): Promise<void> {
    await writeIsolated(this.#source, batch);
  }
}
