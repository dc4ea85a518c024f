import { uptime } from "node:os";
import { performance } from "@raftkv/protocol/timers";

/** The smallest gain in uptime that counts as a suspend, because some systems report their uptime in whole seconds. */
const SUSPEND_MS_MIN = 1_000;
const WALL_STEP_MS = 100;

/**
 * The clock by which leases age: `performance.now()`, plus the time for which the machine was suspended (C33). Linux
 * leaves that time out of the monotonic clock, but not out of its uptime, which nobody can set.
 */
export class LeaseClock {
  suspendedMs = 0;
  #wallLeadMs = Infinity;
  /** An upper bound on the machine's uptime minus the process's, as of the last `look`. */
  #uptimeLeadMs = Infinity;

  now(): number {
    const nowMs = performance.now();
    // The uptime is read only after the wall clock has jumped, as at every suspend, because it comes from a file.
    if (this.#hasWallStepped(nowMs)) this.look();
    return nowMs + this.suspendedMs;
  }

  /** Adds any suspend since the last call to `suspendedMs`. It uses `process.uptime()`, which tests do not fake. */
  look(): void {
    // The wall clock is read on both sides of the uptime, so that a suspend in between shows now or at the next look.
    const wallLeadMs = Date.now() - performance.now();
    try {
      if (process.platform !== "linux") return;
      const [before, machine, after] = [process.uptime(), uptime(), process.uptime()];
      const gainMs = (machine - after) * 1000 - this.#uptimeLeadMs;
      // The wall clock must have jumped too, because a container's uptime jumps when it falls back to the host's.
      if (gainMs > SUSPEND_MS_MIN && this.#hasWallStepped(performance.now())) this.suspendedMs += gainMs;
      this.#uptimeLeadMs = (machine - before) * 1000;
    } catch {
      // The error is ignored, because leases must also work in a sandbox that hides the uptime.
    } finally {
      this.#wallLeadMs = wallLeadMs;
    }
  }

  #hasWallStepped(nowMs: number): boolean {
    return !(Math.abs(Date.now() - nowMs - this.#wallLeadMs) < WALL_STEP_MS);
  }
}
