/**
 * The leader's log time (F5). The clock starts when the first entry of the term is applied, at the state machine's log
 * time, and then follows a monotonic clock. Nothing expires early, because the time without a leader is not counted.
 */
export class LogClock {
  #lastMs = 0;
  #base: { readonly nowMs: number; readonly logTimeMs: number } | null = null;

  /** Starts the clock at `logTimeMs`, the log time after the term's first entry. `nowMs` is a monotonic time. */
  elected(nowMs: number, logTimeMs: number): void {
    this.#base = { nowMs, logTimeMs };
  }

  /** Stops the clock and resets it to 0, since the next leader continues from the time in the log. */
  deposed(): void {
    this.#base = null;
    this.#lastMs = 0;
  }

  /**
   * Returns the timestamp for a new entry, in whole milliseconds, or 0 while the clock is stopped. A timestamp of 0 is
   * harmless, because the state machine's log time is the largest timestamp that it has seen.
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
