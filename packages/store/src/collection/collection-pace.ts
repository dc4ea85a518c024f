import type { Position } from "../record/position.js";
import { rested } from "../bytes/turns.js";
import { performance } from "../bytes/timers.js";

/** Behind so many changes, half a millisecond (C5), it rests. */
const CHANGES_PER_TURN = 512;
const REST_MS = 4;
/** Behind a merge it rests for twice as long as that took, or for this where it is less. */
const MERGE_REST_MS = 1_000;
/**
 * While as much is written as there is to collect, so many times that much can be gone through, or merged. Changes are gone through twice, to see what each makes useless and to remove
 * it, and merged once: all of it takes five sixths of that time.
 */
const GONE_THROUGH = 5;
const MERGED = 2.3;
const SHARE_OF_TIME = 5 / 6;
/** What piled up while nothing could be collected is given no more time than this. */
const TIME_MS_MAX = 10 * 60_000;
/** It rests no longer than so many times what the work took, so that a store that writes little is done soon. */
const TIMES_AS_LONG_MAX = 10;
/** A store that closes waits no longer for it. */
const REST_PIECE_MS = 50;

export interface PaceOptions {
  readonly position: Pick<Position, "revision">;
  /** How many revisions were written in a millisecond lately. */
  readonly writtenPerMs: () => number;
  /** As far as history has been gone through. */
  readonly changesPerRevision: () => number;
  readonly isStopped: () => boolean;
  readonly sleep?: (ms: number) => Promise<void>;
}

/**
 * How fast history is collected: no faster than it has to be, to be done when as much has been written again. As fast as can be a collection ran for half of the time and took a node
 * a fifth more CPU while it did, and the puts' p99 was twice as high. Whatever is late is made good: it rests only as long as it is ahead of its time.
 */
export class CollectionPace {
  readonly #options: PaceOptions;
  #done = 0;
  /** Until the store has come to this revision there is time for what was done. */
  #dueRevision = 0;
  /** All is to be done by then. */
  #lastRevision = 0;
  /** Revisions that may be written for each that is to be collected. */
  #allowed = 0;
  #sinceMs = 0;

  constructor(options: PaceOptions) {
    this.#options = options;
  }

  /** So many revisions are to be collected. */
  begin(revisions: number): void {
    const { position, writtenPerMs } = this.#options;
    // Nothing was written lately, and much may be in a moment.
    const allowed = Math.min(revisions, TIME_MS_MAX * (writtenPerMs() || Infinity));
    this.#dueRevision = position.revision;
    this.#lastRevision = position.revision + allowed * SHARE_OF_TIME;
    this.#allowed = allowed / revisions;
    this.#sinceMs = performance.now();
  }

  passed(changes: number): void {
    this.#done += changes;
  }

  get isDue(): boolean {
    return this.#done >= CHANGES_PER_TURN;
  }

  /** If it is due. */
  async rest(): Promise<void> {
    if (!this.isDue) return;
    const done = this.#done;
    this.#done = 0;
    await this.#rest(done / GONE_THROUGH, performance.now() - this.#sinceMs, REST_MS);
  }

  /** Behind a merge of so many changes. */
  async restBehindMerge(changes: number, tookMs: number): Promise<void> {
    await this.#rest(changes / MERGED, tookMs, Math.min(2 * tookMs, MERGE_REST_MS));
  }

  /** What was done has as much time as it takes to write so many changes: for `leastMs` at least. */
  async #rest(changes: number, tookMs: number, leastMs: number): Promise<void> {
    const { changesPerRevision, isStopped, position, sleep = rested, writtenPerMs } = this.#options;
    const revisions = (changes * this.#allowed) / Math.max(1, changesPerRevision());
    this.#dueRevision = Math.min(this.#dueRevision + revisions, this.#lastRevision);
    const aheadMs = Math.max(0, this.#dueRevision - position.revision) / (writtenPerMs() || Infinity);
    const restMs = Math.max(leastMs, Math.min(aheadMs, TIMES_AS_LONG_MAX * tookMs));
    for (let leftMs = restMs; leftMs >= 1 && !isStopped(); leftMs -= REST_PIECE_MS)
      await sleep(Math.min(leftMs, REST_PIECE_MS));
    this.#sinceMs = performance.now();
  }
}
