import { uptime } from "node:os";
import { performance } from "@raftkv/protocol/timers";

/** Some systems report their uptime in whole seconds, so a smaller gain is no sign of a suspend. */
const SUSPEND_MS_MIN = 1_000;
const WALL_STEP_MS = 100;

/**
 * The clock by which leases age: `performance.now()`, plus the time for which the machine was suspended (C33). Linux
 * leaves that time out of the monotonic clock, but not out of its uptime, which nobody can set.
 */
export class LeaseClock {
  suspendedMs = 0;
  #wallLeadMs = Infinity;
  /** The most by which the machine's uptime can have been ahead of the process's at the last look. */
  #uptimeLeadMs = Infinity;

  now(): number {
    const nowMs = performance.now();
    // The uptime is read from a file, so this waits for a step of the wall clock, which every suspend causes.
    if (this.#hasWallStepped(nowMs)) this.look();
    return nowMs + this.suspendedMs;
  }

  /** Counts a suspend since the last look. It compares with `process.uptime()`, which fake timers leave alone. */
  look(): void {
    // The wall clock is read on both sides of the uptime, so that a suspend in between shows now or at the next look.
    const wallLeadMs = Date.now() - performance.now();
    try {
      if (process.platform !== "linux") return;
      const [before, machine, after] = [process.uptime(), uptime(), process.uptime()];
      const gainMs = (machine - after) * 1000 - this.#uptimeLeadMs;
      // A container's uptime can jump by itself, when it falls back to the host's.
      if (gainMs > SUSPEND_MS_MIN && this.#hasWallStepped(performance.now())) this.suspendedMs += gainMs;
      this.#uptimeLeadMs = (machine - before) * 1000;
    } catch {
      // A sandbox may hide the uptime, and its leases must still work.
    } finally {
      this.#wallLeadMs = wallLeadMs;
    }
  }

  #hasWallStepped(nowMs: number): boolean {
    return !(Math.abs(Date.now() - nowMs - this.#wallLeadMs) < WALL_STEP_MS);
  }
}
