/** A batch does not wait for the last few writes, which anything may delay. */
const NEARLY_ALL = 0.9;
/** Timers cannot wait for less. */
const WAIT_MS_MIN = 1;
/** A wait longer than this part of a batch's time costs more than the larger batch saves. */
const SHARE_OF_BATCH = 1 / 2;
/** Lingering is given up when the expected writes came in less than this part of the recent waits. */
const WORTH_IT = 0.6;
const AT_FIRST = 0.75;
const NEWEST_COUNTS = 1 / 8;
/** So many batches then leave without lingering, and twice as many after each further failure. */
const BATCHES_WITHOUT_MIN = 64;
const BATCHES_WITHOUT_MAX = 4_096;

/**
 * Decides how long writes linger for others that are likely to follow. Clients that wait for their answers write again at
 * once: 64 that were answered together are back within a few milliseconds, and the first would otherwise leave alone. A batch
 * costs three servers some 2 ms of CPU for syncs, frames and wake-ups, whether it has one write or 64.
 *
 * It expects as many writes as were answered together, and waits for them half as long after the answers as a batch takes, at
 * most `maxMs`. So a lone client never waits, and nobody waits for writes that are still under way. When the expected writes
 * keep failing to come, lingering stops for a while: a fast client would otherwise be held to the pace of slower ones.
 *
 * A crowd whose writes the members pass on has a longer way back, and never comes at once. It is waited for as long as a batch takes,
 * and a wait that brings only part of it still pays.
 */
export class Linger {
  readonly #maxMs: number;
  /** So many writes have left since the start, and so many of them were answered at the last look. */
  #taken = 0;
  #answered = 0;
  /** The writes answered since `#answeredSinceMs`, less those that have left since. */
  #expected = 0;
  #answeredSinceMs = 0;
  /** The latest measured time from a batch's leaving to its answers; one batch at a time is sampled. */
  #tookMs = 0;
  #sample: { readonly atMs: number; readonly taken: number } | null = null;
  /** The start of the current wait; null when no write lingers. */
  #waitsSinceMs: number | null = null;
  #isCrowd = false;
  #came = AT_FIRST;
  #without = 0;
  #withoutNext = BATCHES_WITHOUT_MIN;

  /** `maxMs` bounds every wait, however long a batch takes; 0 switches lingering off. */
  constructor(maxMs: number) {
    this.#maxMs = maxMs;
  }

  /**
   * Returns how long the `arrived` writes should still wait if no more come; 0 for not at all. `unanswered` counts the writes
   * that left before. It must be called in every turn.
   */
  waitMs(arrived: number, unanswered: number, nowMs: number, isCrowd = false): number {
    this.#isCrowd = isCrowd;
    this.#look(unanswered, nowMs);
    if (arrived === 0 || (this.#without > 0 && !isCrowd) || arrived >= this.#expected * NEARLY_ALL) return 0;
    const limitMs = this.#limitMs();
    // Answers that come as a wait ends do not make it longer.
    const sinceMs = Math.min(this.#answeredSinceMs, this.#waitsSinceMs ?? nowMs);
    const leftMs = sinceMs + limitMs - nowMs;
    if (limitMs < WAIT_MS_MIN || leftMs < WAIT_MS_MIN) return 0;
    this.#waitsSinceMs ??= nowMs;
    return leftMs;
  }

  /** A batch of so many writes leaves now. */
  leave(writes: number, nowMs: number): void {
    if (this.#waitsSinceMs === null) this.#without = Math.max(0, this.#without - 1);
    else if (!this.#isCrowd) this.#learn(writes >= this.#expected * NEARLY_ALL);
    this.#waitsSinceMs = null;
    this.#expected = Math.max(0, this.#expected - writes);
    this.#taken += writes;
    this.#sample ??= { atMs: nowMs, taken: this.#taken };
  }

  #limitMs(): number {
    return Math.min(this.#tookMs * (this.#isCrowd ? 1 : SHARE_OF_BATCH), this.#maxMs);
  }

  #look(unanswered: number, nowMs: number): void {
    const answered = this.#taken - unanswered;
    const more = answered - this.#answered;
    this.#answered = answered;
    if (this.#sample !== null && answered >= this.#sample.taken) {
      this.#tookMs = nowMs - this.#sample.atMs;
      this.#sample = null;
    }
    if (more <= 0) return;
    if (nowMs - this.#answeredSinceMs >= this.#limitMs()) {
      this.#answeredSinceMs = nowMs;
      this.#expected = 0;
    }
    this.#expected += more;
  }

  #learn(haveCome: boolean): void {
    this.#came += ((haveCome ? 1 : 0) - this.#came) * NEWEST_COUNTS;
    if (this.#came >= AT_FIRST) this.#withoutNext = BATCHES_WITHOUT_MIN;
    if (this.#came >= WORTH_IT) return;
    this.#came = WORTH_IT;
    this.#without = this.#withoutNext;
    this.#withoutNext = Math.min(this.#withoutNext * 2, BATCHES_WITHOUT_MAX);
  }
}
