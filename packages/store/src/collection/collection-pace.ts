import { simulator, tunable } from "@raftkv/base";
import { nextTurn, performance } from "@raftkv/base/timers";
import type { Position } from "../record/position.js";
import { briefPause } from "../bytes/brief-pause.js";

/** The collector pauses after this many changes, which is about half a millisecond of work (C5). */
const CHANGES_PER_TURN = tunable(512, [8], "collected changes per turn");
const REST_MS = 4;
/**
 * After a merge (a manual LevelDB compaction), the collector pauses for at least twice as long as the merge took. This
 * constant caps that minimum pause.
 */
const MERGE_REST_MS = 1_000;
/**
 * The collector aims to scan changes 5 times as fast as clients write them, and to merge them 2.3 times as fast. Each
 * change is scanned twice and merged once, so collecting it takes 2/5 + 1/2.3, or about 5/6, of the time to write it.
 */
const SCAN_SPEED = 5;
const MERGE_SPEED = 2.3;
const SHARE_OF_TIME = 5 / 6;
/** Even a large backlog of garbage is scheduled to be collected within this time. */
const TIME_MS_MAX = 10 * 60_000;
/** A pause lasts at most this multiple of the preceding work, so that a nearly idle store still finishes soon. */
const REST_RATIO_MAX = 10;
/** A collection is late once it trails its schedule by this share of its length, and by this time of writing. */
const LATE = { share: 1 / 16, ms: 1_000, stepFactor: 8 };
/** Pauses are split into steps of this length, so that closing the store is not delayed. */
const REST_PIECE_MS = 50;

export interface PaceOptions {
  readonly position: Pick<Position, "revision">;
  /** Returns the recent write rate in revisions per millisecond. */
  readonly writtenPerMs: () => number;
  readonly changesPerRevision: () => number;
  readonly isStopped: () => boolean;
  readonly sleep?: (ms: number) => Promise<void>;
}

/**
 * Throttles garbage collection. Collecting N revisions should finish just before N new revisions have been written.
 * Without throttling, a collection raises CPU use by a fifth and doubles the p99 latency of puts. A collector that is
 * behind schedule takes only the minimum pauses. One that is late takes none, and larger steps (C29).
 *
 * The schedule's clock is the store's revision. Each piece of work moves `#scheduledRevision` forward, and the
 * collector pauses for about as long as clients need to reach that revision. An idle store has a write rate of 0, and
 * its clock stands still. The formulas use Infinity for that rate, which lifts the time limit and leaves no lead.
 */
export class CollectionPace {
  /** While this is true, the collector only yields to the event loop. */
  isUrgent = false;
  readonly #options: PaceOptions;
  #changesSinceRest = 0;
  /** The collector is ahead of schedule until the store reaches this revision. */
  #scheduledRevision = 0;
  /** The store revision by which the whole collection should be finished. */
  #deadlineRevision = 0;
  /** The collector is late once the store passes this revision. The time limit has no part in it. */
  #lateRevision = Infinity;
  /** The number of new revisions that may be written while one old revision is collected. */
  #newPerOldRevision = 0;
  #workBeganMs = 0;

  constructor(options: PaceOptions) {
    this.#options = options;
  }

  /** Starts the schedule for collecting this many revisions. */
  begin(revisions: number): void {
    const { position, writtenPerMs } = this.#options;
    const revisionsInTimeLimit = TIME_MS_MAX * (writtenPerMs() || Infinity);
    const newRevisions = Math.min(revisions, revisionsInTimeLimit);
    this.#scheduledRevision = position.revision;
    this.#deadlineRevision = position.revision + newRevisions * SHARE_OF_TIME;
    const slack = Math.max(revisions * LATE.share, writtenPerMs() * LATE.ms);
    // A run that follows a late one begins late.
    this.#lateRevision = position.revision + (this.isLate ? -slack : slack);
    this.#newPerOldRevision = newRevisions / revisions;
    this.#workBeganMs = performance.now();
  }

  /** Gives a schedule to work that has had to wait, as for a snapshot or a restart. */
  resume(): void {
    const { position, writtenPerMs } = this.#options;
    if (this.#lateRevision === Infinity)
      this.#lateRevision = position.revision + (writtenPerMs() || Infinity) * LATE.ms;
  }

  /** Ends the schedule, so that later upkeep does not count as late. */
  end(): void {
    this.#lateRevision = Infinity;
  }

  get isLate(): boolean {
    return this.#options.position.revision > this.#lateRevision;
  }

  /** The factor for the size of a step. A busy event loop gives the collector few turns, so each must do more. */
  get stepFactor(): number {
    return this.isLate ? LATE.stepFactor : 1;
  }

  /** Counts changes that the collector has processed since its last pause. */
  passed(changes: number): void {
    this.#changesSinceRest += changes;
  }

  /** True if it is time to call `rest`. */
  get isDue(): boolean {
    return this.#changesSinceRest >= this.stepFactor * CHANGES_PER_TURN;
  }

  async rest(): Promise<void> {
    if (!this.isDue) return;
    const changeCount = this.#changesSinceRest;
    this.#changesSinceRest = 0;
    await this.#rest(changeCount / SCAN_SPEED, performance.now() - this.#workBeganMs, REST_MS);
  }

  async restAfterMerge(changes: number, tookMs: number): Promise<void> {
    await this.#rest(changes / MERGE_SPEED, tookMs, Math.min(2 * tookMs, MERGE_REST_MS));
  }

  /**
   * Pauses for at least `leastMs` after some work. The schedule allows that work as much time as clients need to write
   * `changes` changes. If the collector is ahead of this schedule, the pause is longer.
   */
  async #rest(changes: number, tookMs: number, leastMs: number): Promise<void> {
    const leadMs = this.#advanceSchedule(changes);
    if (this.isUrgent || this.isLate) await (simulator?.lag("collecting garbage") ?? nextTurn());
    else await this.#sleep(Math.max(leastMs, Math.min(leadMs, REST_RATIO_MAX * tookMs)));
    this.#workBeganMs = performance.now();
  }

  async #sleep(restMs: number): Promise<void> {
    const { isStopped, sleep = briefPause } = this.#options;
    for (let leftMs = restMs; leftMs >= 1 && !isStopped(); leftMs -= REST_PIECE_MS)
      await sleep(Math.min(leftMs, REST_PIECE_MS));
  }

  /**
   * Moves the schedule on by `changes` writes. Returns the collector's lead: the time that clients need to catch up.
   */
  #advanceSchedule(changes: number): number {
    const { changesPerRevision, position, writtenPerMs } = this.#options;
    const oldRevisions = changes / Math.max(1, changesPerRevision());
    const revisions = oldRevisions * this.#newPerOldRevision;
    this.#lateRevision += oldRevisions;
    this.#scheduledRevision = Math.min(this.#scheduledRevision + revisions, this.#deadlineRevision);
    const leadRevisions = Math.max(0, this.#scheduledRevision - position.revision);
    return leadRevisions / (writtenPerMs() || Infinity);
  }
}
