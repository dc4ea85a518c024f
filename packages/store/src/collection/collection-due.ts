import { tunable } from "@raftkv/base";
import { clearTimeout, performance, setTimeout, type Timer } from "@raftkv/base/timers";
import type { Database } from "../disk/database.js";
import type { Position } from "../record/position.js";
import { changesIn } from "../record/record-keys.js";

/** The store counts as busy if at least this much was written between the last two checkpoints. */
const BUSY_BYTES = tunable(8 * 1024 * 1024, [512]);
/** The store counts as idle after this long without a checkpoint. */
const QUIET_MS = tunable(60_000, [500]);
/** `onQuiet` is called this long after opening, unless a checkpoint comes first, so that old garbage is found. */
const START_MS = 5_000;

export interface CollectionDueOptions {
  readonly database: Database;
  readonly position: Position;
  readonly onQuiet: () => void;
  readonly quietMs?: number;
}

/**
 * Decides when to garbage-collect history, and tracks the write rate.
 *
 * A collection run removes a range of old changes, but it must keep each key's newest change. Keeping a change is the
 * expensive part: it costs ten times as much as removing one. A long run keeps no more than one change per key, just as
 * a short run does, so a few long runs are cheaper than many short ones. A busy store therefore waits until at least
 * half of its history can be collected.
 */
export class CollectionDue {
  readonly #options: CollectionDueOptions;
  /** The revisions and times of the last two checkpoints. */
  #previousRevision: number;
  #lastRevision: number;
  #previousMs = 0;
  #lastMs = performance.now();
  #isQuiet = false;
  #timer: Timer | null = null;

  constructor(options: CollectionDueOptions) {
    this.#options = options;
    this.#previousRevision = options.position.revision;
    this.#lastRevision = options.position.revision;
    this.#timer = setTimeout(options.onQuiet, START_MS).unref();
  }

  checkpointed(): void {
    const { onQuiet, position, quietMs = QUIET_MS } = this.#options;
    this.stop();
    this.#isQuiet = false;
    this.#previousRevision = this.#lastRevision;
    this.#lastRevision = position.revision;
    this.#previousMs = this.#lastMs;
    this.#lastMs = performance.now();
    this.#timer = setTimeout(() => {
      this.#isQuiet = true;
      onQuiet();
    }, quietMs).unref();
  }

  /** Revisions written per millisecond between the last two checkpoints, or 0 if the store is idle. */
  get writtenPerMs(): number {
    if (this.#isQuiet) return 0;
    return (this.#lastRevision - this.#previousRevision) / Math.max(1, this.#lastMs - this.#previousMs);
  }

  /** Returns true if the revisions in (collected, to] should be collected now. */
  async isDue(collected: number, to: number): Promise<boolean> {
    if (this.#isQuiet || (await this.diskBytes(this.#previousRevision, this.#lastRevision)) < BUSY_BYTES)
      return true;
    const remainingBytes =
      (await this.diskBytes(0, collected)) + (await this.diskBytes(to, this.#lastRevision));
    return (await this.diskBytes(collected, to)) >= remainingBytes;
  }

  stop(): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
  }

  /** Returns the disk size of the changes in the revisions (from, to]. */
  diskBytes(from: number, to: number): Promise<number> {
    const { gte, lt } = changesIn(from + 1, Math.max(from, to) + 1);
    return this.#options.database.approximateSize(gte, lt);
  }
}
