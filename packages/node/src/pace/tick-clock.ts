/** How late a turn of the event loop comes under load, at most. */
const LATE_MS = 20;

/**
 * Counts the ticks that have fallen due. A timer of Node.js begins anew when it has run, so whatever kept the event loop busy comes on top: with
 * turns of 6 ms there were 80 ticks a second instead of 100, and an election timeout of 500 ms took 620.
 *
 * What a longer stall swallowed is not made up: the leader may have been heard, or a majority may have answered it, and that
 * lies unread in a socket. For the same reason one turn never counts more than a third of an election timeout, which may
 * be a few ticks only: else a stall of its own ended a leader's term (R7).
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

  /** How many there are since the last call; with ticks of 10 ms up to 3. `nowMs` is monotonic. */
  take(nowMs: number): number {
    if (nowMs < this.#dueMs) return 0;
    const due = 1 + Math.floor((nowMs - this.#dueMs) / this.#tickMs);
    this.#dueMs += due * this.#tickMs;
    return Math.min(due, this.#ticksMax);
  }
}
