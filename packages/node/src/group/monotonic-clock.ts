import { performance } from "@raftkv/protocol/timers";

/**
 * The clock for leader leases, in whole microseconds and always positive. It is monotonic, independent of the time of
 * day, and keeps running while the process is paused (R19).
 */
export function monotonicMicros(): number {
  return Math.floor(performance.now() * 1000) + 1;
}
