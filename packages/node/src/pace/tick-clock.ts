/** The longest event-loop delay that is expected under load. */
const LATE_MS = 20;

/**
 * Counts elapsed ticks by the clock. Counting timer callbacks would run slow, because Node.js restarts an interval
 * after each callback: with 6 ms turns, a 500 ms election timeout would take 620 ms.
 *
 * Ticks lost in a longer stall are dropped, because a heartbeat or its reply may be waiting unread in a socket. For the
 * same reason, one turn never counts more than a third of the election timeout. Otherwise a leader could step down
 * because of its own stall (R7).
 */
export class TickClock {
  readonly #tickMs: number;
  readonly #ticksMax: number;
  #dueMs: number;

  constructor(tickMs: number, electionTimeoutMs: number, nowMs: number) {
    this.#tickMs = tickMs;
    const third = Math.floor(electionTimeoutMs / tickMs / 3);
    this.#ticksMax = Math.max(1, Math.min(1 + Math.ceil(LATE_MS / tickMs), third));
    this.#dueMs = nowMs + tickMs;
  }

  /** Returns the ticks elapsed since the last call (at most 3 with 10 ms ticks). `nowMs` is monotonic. */
  take(nowMs: number): number {
    if (nowMs < this.#dueMs) return 0;
    const due = 1 + Math.floor((nowMs - this.#dueMs) / this.#tickMs);
    this.#dueMs += due * this.#tickMs;
    return Math.min(due, this.#ticksMax);
  }
}
