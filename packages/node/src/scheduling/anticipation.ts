import { performance } from "@raftkv/base/timers";

/** A queue may yield for this many times as long as its large jobs took, which leaves a flood over a third of the time. */
const YIELD_FACTOR = 1.75;
const CREDIT_MS_MAX = 250;
/** A job that has waited this long yields no more, because a lease's renewal may be queued behind it. */
const WAIT_MS_MAX = 1_000;

/**
 * Keeps one queue from beginning a large job that a light request would run into (C5), as in anticipatory scheduling
 * (Iyer and Druschel, 2001). A large write cannot be overtaken once it is in the log, and neither can a large reply
 * once the thread is making it. The jobs earn the credit that the waits spend, so a flood is slowed but never stopped.
 */
export class Anticipation {
  /** The running average of the large jobs' times. */
  #jobMs = 0;
  #creditMs = 0;
  /** The time since which the queue has been spending its credit, or Infinity if it is not yielding. */
  #yieldsSinceMs = Infinity;

  /** `dueMs` is the time at which a light request is expected. Without one, no credit is saved up. */
  jobEnded(tookMs: number, dueMs: number): void {
    this.setYielding(this.#yieldsSinceMs < Infinity);
    this.#jobMs = (this.#jobMs + tookMs) / 2;
    this.#creditMs = dueMs < Infinity ? Math.min(this.#creditMs + YIELD_FACTOR * tookMs, CREDIT_MS_MAX) : 0;
  }

  /** Pays for the wait so far, and notes whether it goes on. */
  setYielding(isYielding: boolean): void {
    if (!isYielding && this.#yieldsSinceMs === Infinity) return;
    const nowMs = performance.now();
    this.#creditMs = this.#creditMsAt(nowMs);
    this.#yieldsSinceMs = isYielding ? nowMs : Infinity;
  }

  /** Returns the longest time for which the queue yields from now on, or 0 if its next job may begin. */
  yieldMs(dueMs: number, waitingSinceMs: number): number {
    if (this.#creditMs === 0) return 0;
    const nowMs = performance.now();
    // The same factor serves as the margin, since the stores go on working at a job after its answer.
    const isInTheWay = dueMs <= nowMs + YIELD_FACTOR * this.#jobMs;
    return isInTheWay && nowMs - waitingSinceMs < WAIT_MS_MAX ? this.#creditMsAt(nowMs) : 0;
  }

  #creditMsAt(nowMs: number): number {
    return Math.max(0, this.#creditMs - Math.max(0, nowMs - this.#yieldsSinceMs));
  }
}
