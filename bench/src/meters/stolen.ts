import { readFileSync } from "node:fs";

const STEAL_FIELD = 7;

/**
 * Returns a function that gives the share of CPU time, from 0 to 1, that the hypervisor has stolen since this call.
 * Measurements are unreliable while that share is large. The share is 0 without /proc.
 */
export function watchStolen(): () => number {
  const before = readTimes();
  return () => {
    const after = readTimes();
    const all = after.all - before.all;
    return all === 0 ? 0 : (after.stolen - before.stolen) / all;
  };
}

/** Returns the clock ticks of all processors since boot. */
function readTimes(): { readonly all: number; readonly stolen: number } {
  try {
    // The fields are user, nice, system, idle, iowait, irq, softirq and steal. Two guest fields follow, but user and
    // nice already include them.
    const [line = ""] = readFileSync("/proc/stat", "utf8").split("\n");
    const ticks = line
      .trim()
      .split(/\s+/)
      .slice(1, STEAL_FIELD + 2)
      .map(Number);
    return { all: ticks.reduce((sum, each) => sum + each, 0), stolen: ticks[STEAL_FIELD] ?? 0 };
  } catch {
    return { all: 0, stolen: 0 };
  }
}
