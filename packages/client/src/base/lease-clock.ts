import { uptime } from "node:os";
import { performance } from "@raftkv/base/timers";

/** The smallest gain in uptime that counts as a suspend, because some systems report their uptime in whole seconds. */
const SUSPEND_MS_MIN = 1_000;
const WALL_STEP_MS = 100;

/**
 * The clock by which leases age: `performance.now()`, plus the time for which the machine was suspended (C33). Linux
 * leaves that time out of the monotonic clock, but not out of its uptime, which nobody can set.
 */
export class LeaseClock {
  readonly #onWoken: (sleptMs: number) => void;
  #suspendedMs = 0;
  #wallLeadMs = Infinity;
  /** An upper bound on the machine's uptime minus the process's, as of the last reading. */
  #uptimeLeadMs = Infinity;

  /** @param onWoken is called by the first `now` after a suspend, before that returns. */
  constructor(onWoken: (sleptMs: number) => void) {
    this.#onWoken = onWoken;
  }

  now(): number {
    const nowMs = performance.now();
    // The uptime comes from a file, which can stall in a container. So it is read at the first call, and then only
    // after the wall clock has jumped, as it does at every suspend.
    const sleptMs = this.#hasWallStepped(nowMs) ? this.#readSleptMs() : 0;
    this.#suspendedMs += sleptMs;
    if (sleptMs > 0) this.#onWoken(sleptMs);
    return nowMs + this.#suspendedMs;
  }

  /** Returns the time of any suspend since the last call. It uses `process.uptime()`, which tests do not fake. */
  #readSleptMs(): number {
    // The wall clock is noted before the uptime is read, so that a suspend in between leads to another reading.
    const earlierWallLeadMs = this.#wallLeadMs;
    this.#wallLeadMs = Date.now() - performance.now();
    try {
      if (process.platform !== "linux") return 0;
      const [before, machine, after] = [process.uptime(), uptime(), process.uptime()];
      const gainMs = (machine - after) * 1000 - this.#uptimeLeadMs;
      this.#uptimeLeadMs = (machine - before) * 1000;
      // A container's uptime can jump by itself, but every suspend moves the wall clock just as far.
      const sleptMs = Math.min(gainMs, Date.now() - performance.now() - earlierWallLeadMs);
      return sleptMs > SUSPEND_MS_MIN ? sleptMs : 0;
    } catch {
      // The error is ignored, because leases must also work in a sandbox that hides the uptime.
      return 0;
    }
  }

  #hasWallStepped(nowMs: number): boolean {
    return !(Math.abs(Date.now() - nowMs - this.#wallLeadMs) < WALL_STEP_MS);
  }
}
