import { performance } from "@raftkv/base/timers";

/** The monotonic clock for leader leases. It is always positive, and advances while the process is paused (R19). */
export function monotonicMicros(): number {
  return Math.floor(performance.now() * 1000) + 1;
}
