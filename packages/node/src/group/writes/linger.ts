/** A batch is complete with this fraction of the expected writes, since a few are always late. */
const NEARLY_ALL = 0.9;
/** The shortest delay that a timer supports. */
const WAIT_MS_MIN = 1;
/** The longest wait, as a fraction of the time that a batch takes from proposal to reply. */
const SHARE_OF_BATCH = 1 / 2;
/** A wait is a hit if the expected writes arrive. Lingering is suspended when the recent hit rate falls below this. */
const HIT_RATE_MIN = 0.6;
const HIT_RATE_INITIAL = 0.75;
const HIT_RATE_WEIGHT = 1 / 8;
/** The number of batches for which lingering is suspended. It doubles each time, until the hit rate recovers. */
const SKIP_BATCHES_MIN = 64;
const SKIP_BATCHES_MAX = 4_096;

/**
 * Decides how long writes wait ("linger") for others that are likely to follow. Clients usually write again as soon as
 * they get a reply, so 64 clients that were answered together return within a few milliseconds. Proposing the first
 * write alone would be wasteful: a batch costs three servers about 2 ms of CPU, whether it has one write or 64.
 *
 * The leader expects as many new writes as it just answered, so a single client never waits. The wait lasts at most
 * half the latency of a batch, and at most `maxMs`. If the expected writes repeatedly fail to arrive, lingering is
 * suspended for a while, so that slow clients do not set the pace for a fast one.
 *
 * A "crowd" is a large batch of writes that other members forwarded. Its clients take longer to write again, so the
 * leader waits a full batch latency for them. That wait is never suspended, as it pays off even if only some return.
 */
export class Linger {
  readonly #maxMs: number;
  /** The total number of writes proposed, and how many of them had been answered at the last check. */
  #proposedTotal = 0;
  #answeredTotal = 0;
  /** The number of writes answered since `#firstReplyMs`, minus those proposed since. */
  #expectedWrites = 0;
  /** When the current burst of replies began. A reply that comes `#limitMs()` or more after it begins a new burst. */
  #firstReplyMs = 0;
  /** The latest measured time from proposing a batch to answering it. One batch is sampled at a time. */
  #batchLatencyMs = 0;
  /** The batch being timed: when it was proposed, and `#proposedTotal` with that batch included. */
  #sample: { readonly atMs: number; readonly taken: number } | null = null;
  /** The start of the current wait, or null if no write is waiting. */
  #waitStartMs: number | null = null;
  #isCrowd = false;
  #hitRate = HIT_RATE_INITIAL;
  /** The number of batches for which lingering remains suspended. */
  #skipBatches = 0;
  #nextSkipBatches = SKIP_BATCHES_MIN;

  /** `maxMs` is the longest wait. 0 disables lingering. */
  constructor(maxMs: number) {
    this.#maxMs = maxMs;
  }

  /**
   * Returns how much longer the `arrived` writes should wait for more, or 0. Call this in every turn. `unanswered` is
   * the number of earlier writes still in flight.
   */
  waitMs(arrived: number, unanswered: number, nowMs: number, isCrowd = false): number {
    this.#isCrowd = isCrowd;
    this.#countAnswers(unanswered, nowMs);
    if (arrived === 0 || (this.#skipBatches > 0 && !isCrowd) || arrived >= this.#expectedWrites * NEARLY_ALL)
      return 0;
    const limitMs = this.#limitMs();
    // Replies that are sent during a wait do not extend it.
    const sinceMs = Math.min(this.#firstReplyMs, this.#waitStartMs ?? nowMs);
    const leftMs = sinceMs + limitMs - nowMs;
    if (limitMs < WAIT_MS_MIN || leftMs < WAIT_MS_MIN) return 0;
    this.#waitStartMs ??= nowMs;
    return leftMs;
  }

  /** Records that a batch of `writes` writes is being proposed. */
  leave(writes: number, nowMs: number): void {
    if (this.#waitStartMs === null) this.#skipBatches = Math.max(0, this.#skipBatches - 1);
    else if (!this.#isCrowd) this.#updateHitRate(writes >= this.#expectedWrites * NEARLY_ALL);
    this.#waitStartMs = null;
    this.#expectedWrites = Math.max(0, this.#expectedWrites - writes);
    this.#proposedTotal += writes;
    this.#sample ??= { atMs: nowMs, taken: this.#proposedTotal };
  }

  #limitMs(): number {
    return Math.min(this.#batchLatencyMs * (this.#isCrowd ? 1 : SHARE_OF_BATCH), this.#maxMs);
  }

  #countAnswers(unanswered: number, nowMs: number): void {
    const answeredTotal = this.#proposedTotal - unanswered;
    const newlyAnswered = answeredTotal - this.#answeredTotal;
    this.#answeredTotal = answeredTotal;
    if (this.#sample !== null && answeredTotal >= this.#sample.taken) {
      this.#batchLatencyMs = nowMs - this.#sample.atMs;
      this.#sample = null;
    }
    if (newlyAnswered <= 0) return;
    if (nowMs - this.#firstReplyMs >= this.#limitMs()) {
      this.#firstReplyMs = nowMs;
      this.#expectedWrites = 0;
    }
    this.#expectedWrites += newlyAnswered;
  }

  #updateHitRate(isHit: boolean): void {
    this.#hitRate += ((isHit ? 1 : 0) - this.#hitRate) * HIT_RATE_WEIGHT;
    if (this.#hitRate >= HIT_RATE_INITIAL) this.#nextSkipBatches = SKIP_BATCHES_MIN;
    if (this.#hitRate >= HIT_RATE_MIN) return;
    this.#hitRate = HIT_RATE_MIN;
    this.#skipBatches = this.#nextSkipBatches;
    this.#nextSkipBatches = Math.min(this.#nextSkipBatches * 2, SKIP_BATCHES_MAX);
  }
}
