/**
 * The leader's log time (F5): the last timestamp in the log, plus the monotonic time since the first entry of this term
 * was applied. Time before that entry does not count, and the entry renews all leases and sessions, so nothing expires
 * early. Uncommitted timestamps from this server's earlier terms do not count either. Within a term the clock never
 * goes back.
 */
export class LogClock {
  #lastMs = 0;
  #base: { readonly nowMs: number; readonly logTimeMs: number } | null = null;

  /**
   * Starts the clock once the first entry of this leader's term is applied.
   * @param nowMs the time on a monotonic clock.
   * @param logTimeMs the state machine's log time after that entry.
   */
  elected(nowMs: number, logTimeMs: number): void {
    this.#base = { nowMs, logTimeMs };
  }

  /** Stops the clock and resets it to 0, since the next leader continues from the time in the log. */
  deposed(): void {
    this.#base = null;
    this.#lastMs = 0;
  }

  /**
   * Returns the timestamp for a new entry, in whole milliseconds, or 0 while the clock is stopped. A low timestamp is
   * harmless, because the state machine keeps the largest one that it has seen.
   */
  stampMs(nowMs: number): number {
    const base = this.#base;
    if (base !== null) {
      const elapsedMs = Math.floor(nowMs - base.nowMs);
      this.#lastMs = Math.max(this.#lastMs, base.logTimeMs + elapsedMs);
    }
    return this.#lastMs;
  }

  /** Returns the milliseconds until log time reaches `dueMs` (at least 0), or null while the clock is stopped. */
  untilMs(dueMs: number, nowMs: number): number | null {
    return this.#base === null ? null : Math.max(0, dueMs - this.stampMs(nowMs));
  }
}
