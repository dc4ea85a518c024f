/** An entry of this size delays no write noticeably, so a few keys never wait for the pace. */
const ENTRY_KEYS_MIN = 32;
/** The writes behind an entry of this size wait for a millisecond or two. */
const ENTRY_KEYS_MAX = 200;
/** Entries grow with the delay of the first key, and have their full size at this one. */
const LATE_MS_MAX = 1_000;
/** The rate of expiries is averaged over this time. */
const RATE_MS = 2_000;
/** The pace is this much above that rate, so that a backlog shrinks. */
const HEADROOM = 1.25;
/** The weight of the newest time between two entries in their average. */
const GAP_WEIGHT = 1 / 32;

/**
 * Sizes the entries that delete due keys. Keys that were put in a burst fall due in one, and at full speed they would take the
 * processors from the clients. So a burst is spread over about a second, while a steady flow of keys ends on time. Times are log time.
 */
export class ExpiryPace {
  #keysPerMs = 0;
  /** The average time from one entry to the next while keys wait. */
  #gapMs = 0;
  #lastMs = 0;

  /** How many keys an entry may name now, if the first of them fell due at `dueMs`. */
  keysMax(nowMs: number, dueMs: number): number {
    const byRate = HEADROOM * this.#rateAt(nowMs) * this.#gapMs;
    const byDelay = (ENTRY_KEYS_MAX * (nowMs - dueMs)) / LATE_MS_MAX;
    return Math.min(ENTRY_KEYS_MAX, Math.ceil(Math.max(ENTRY_KEYS_MIN, byRate, byDelay)));
  }

  /** An entry names so many keys, of which the first fell due at `dueMs`. */
  named(keys: number, nowMs: number, dueMs: number): void {
    // The time in which nothing was due does not tell how fast entries can follow each other.
    if (dueMs <= this.#lastMs) this.#gapMs += (nowMs - this.#lastMs - this.#gapMs) * GAP_WEIGHT;
    this.#keysPerMs = this.#rateAt(nowMs) + keys / RATE_MS;
    this.#lastMs = nowMs;
  }

  #rateAt(nowMs: number): number {
    return this.#keysPerMs * Math.exp((this.#lastMs - nowMs) / RATE_MS);
  }
}
