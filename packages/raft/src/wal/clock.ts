import { clearTimeout, performance, setTimeout } from "@raftkv/base/timers";

/** A monotonic clock for timing syncs and detecting an idle log (W3). The simulator substitutes its own. */
export interface LogClock {
  /** Milliseconds since an arbitrary origin. */
  now(): number;
  /** Calls `run` once after `delayMs`, and returns a function that cancels the call. */
  after(delayMs: number, run: () => void): () => void;
}

/** The real clock. Its timers do not keep the process alive, because no data is lost if they never fire. */
export const processClock: LogClock = {
  now: () => performance.now(),
  after: (delayMs, run) => {
    const timer = setTimeout(run, delayMs);
    timer.unref();
    return () => clearTimeout(timer);
  },
};
