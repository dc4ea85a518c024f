import { performance } from "@raftkv/protocol/timers";

/** A queue may yield for this many times as long as its large jobs took, which leaves a flood over a third of the time. */
const YIELD_FACTOR = 1.75;
const CREDIT_MS_MAX = 250;
/** A job that has waited this long yields no more, because older clients have their renewals behind it. */
const WAIT_MS_MAX = 1_000;

/**
 * Keeps one queue from beginning a large job that a light request would run into (C5), as in anticipatory scheduling
 * (Iyer and Druschel, 2001). A large write cannot be overtaken once it is in the log, and neither can a large reply
 * once the thread is making it. The jobs earn the credit that the waits spend, so a flood is slowed but never stopped.
 */
export class Anticipation {
  readonly #dueMs: () => number;
  #jobMs = 0;
  #creditMs = 0;
  /** The time up to which the current wait has been paid for, or Infinity if the queue is not yielding. */
  #paidToMs = Infinity;

  /** @param dueMs returns the time at which a light request is expected. */
  constructor(dueMs: () => number) {
    this.#dueMs = dueMs;
  }

  jobEnded(tookMs: number): void {
    this.#jobMs = (this.#jobMs + tookMs) / 2;
    const creditMs = Math.min(this.#creditMs + YIELD_FACTOR * tookMs, CREDIT_MS_MAX);
    this.#creditMs = this.#dueMs() < Infinity ? creditMs : 0;
  }

  /** Returns the longest time for which the queue yields from now on, or 0 if a job may begin. */
  yieldMs(waitingSinceMs: number): number {
    if (this.#creditMs <= 0) return 0;
    const nowMs = performance.now();
    this.#creditMs = Math.max(0, this.#creditMs - Math.max(0, nowMs - this.#paidToMs));
    // The same factor serves as the margin, since the stores go on working at a job after its answer.
    const isInTheWay = this.#dueMs() <= nowMs + YIELD_FACTOR * this.#jobMs;
    const yields = isInTheWay && this.#creditMs > 0 && nowMs - waitingSinceMs < WAIT_MS_MAX;
    this.#paidToMs = yields ? nowMs : Infinity;
    return yields ? this.#creditMs : 0;
  }
}
