import { clearTimeout, performance, setTimeout } from "../timers.js";

/** A monotonic clock that decides when an idle log writes an empty batch (W3). The simulator substitutes its own. */
export interface LogClock {
  /** Milliseconds since an arbitrary origin. */
  now(): number;
  /** Calls `run` once after `delayMs`, and returns a function that cancels the call. */
  after(delayMs: number, run: () => void): () => void;
}

/** The real clock. Its timers do not keep the process alive, since skipping the empty batch loses no data. */
export const processClock: LogClock = {
  now: () => performance.now(),
  after: (delayMs, run) => {
    const timer = setTimeout(run, delayMs);
    timer.unref();
    return () => clearTimeout(timer);
  },
};
