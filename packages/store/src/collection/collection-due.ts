import type { Database } from "../disk/database.js";
import type { Position } from "../record/position.js";
import { changesIn } from "../record/record-keys.js";
import { clearTimeout, performance, setTimeout, type Timer } from "../bytes/timers.js";

/** So much written between two checkpoints says that the store is busy. */
const BUSY_BYTES = 8 * 1024 * 1024;
/** So long behind a checkpoint it is not busy any more. */
const QUIET_MS = 60_000;

export interface CollectionDueOptions {
  readonly database: Database;
  readonly position: Position;
  /** Told when nothing was written for long. */
  readonly onQuiet: () => void;
  readonly quietMs?: number;
}

/**
 * Says when history is to be collected, and how much is written meanwhile. A change that outlives what is collected with it costs ten times as much as one that does not: of 100,000 keys that are put 15,000 times a
 * second each minute leaves 100,000 behind, and five minutes leave no more. So a busy store waits until what there is to be gone through takes as much room as all other history.
 */
export class CollectionDue {
  readonly #options: CollectionDueOptions;
  /** Revisions of the last two checkpoints. */
  #before: number;
  #last: number;
  #beforeMs = 0;
  #lastMs = performance.now();
  #isQuiet = false;
  #timer: Timer | null = null;

  constructor(options: CollectionDueOptions) {
    this.#options = options;
    this.#before = options.position.revision;
    this.#last = options.position.revision;
  }

  checkpointed(): void {
    const { onQuiet, position, quietMs = QUIET_MS } = this.#options;
    this.stop();
    this.#isQuiet = false;
    this.#before = this.#last;
    this.#last = position.revision;
    this.#beforeMs = this.#lastMs;
    this.#lastMs = performance.now();
    this.#timer = setTimeout(() => {
      this.#isQuiet = true;
      onQuiet();
    }, quietMs).unref();
  }

  /** How many revisions were written in a millisecond between the last two checkpoints; 0: none lately. */
  get writtenPerMs(): number {
    if (this.#isQuiet) return 0;
    return (this.#last - this.#before) / Math.max(1, this.#lastMs - this.#beforeMs);
  }

  /** Whether history behind the revision `collected` is to be collected up to `to` now. */
  async isDue(collected: number, to: number): Promise<boolean> {
    if (this.#isQuiet || (await this.#bytes(this.#before, this.#last)) < BUSY_BYTES) return true;
    const others = (await this.#bytes(0, collected)) + (await this.#bytes(to, this.#last));
    return (await this.#bytes(collected, to)) >= others;
  }

  stop(): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
  }

  /** Of the changes above the revision `from`, up to `to`, on the disk. */
  #bytes(from: number, to: number): Promise<number> {
    const { gte, lt } = changesIn(from + 1, Math.max(from, to) + 1);
    return this.#options.database.approximateSize(gte, lt);
  }
}
