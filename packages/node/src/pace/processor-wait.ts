import { readFileSync } from "node:fs";

/** The main thread's scheduler statistics: nanoseconds running, nanoseconds waiting for a CPU, and timeslices. */
const PATH = "/proc/self/schedstat";
const NANOS_PER_MS = 1_000_000;

/** Returns the total milliseconds that the event loop was runnable but had no CPU, or 0 if unknown (outside Linux). */
export function processorWaitMs(path: string = PATH): number {
  try {
    const [, waited] = readFileSync(path, "latin1").split(" ");
    return Number(waited) / NANOS_PER_MS;
  } catch {
    return 0;
  }
}
