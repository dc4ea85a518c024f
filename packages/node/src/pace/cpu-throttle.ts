import { performance } from "@raftkv/protocol/timers";
import { processorWaitMs } from "./processor-wait.js";

/** The interval at which the CPU share is adjusted. */
const WINDOW_MS = 100;
/** The CPUs are contended if the event loop spent more than this fraction of the time waiting for a CPU. */
const WAITED_MAX = 0.05;
/** The bounds on the share, which is the number of CPUs that the process may use. At `SHARE_MAX` it never pauses. */
const SHARE_MIN = 0.2;
const SHARE_MAX = 2;
/** The share grows by this much per window without contention, and is halved in a window with contention. */
const SHARE_GROWTH = 0.02;
const HURRY_FACTOR = 1.15;
const PAUSE_MAX_MS = 100;
const MICROS_PER_MS = 1_000;

/** The clocks that a throttle reads, each in milliseconds from an arbitrary origin. */
export interface ProcessorClock {
  readonly nowMs: () => number;
  /** The CPU time used by all threads of this process. */
  readonly ranMs: () => number;
  /** The time that the event loop has spent waiting for a CPU. */
  readonly waitedMs: () => number;
}

export const PROCESS_CLOCK: ProcessorClock = {
  nowMs: () => performance.now(),
  ranMs: () => {
    const { system, user } = process.cpuUsage();
    return (system + user) / MICROS_PER_MS;
  },
  waitedMs: () => processorWaitMs(),
};

/**
 * Throttles background work, such as a member catching up, to leave CPU time for other processes on the machine that
 * serve clients. When there are idle CPUs, the work runs at full speed. The process's CPU share follows additive
 * increase and multiplicative decrease, as in TCP (Chiu and Jain, 1989).
 */
export class CpuThrottle {
  readonly #clock: ProcessorClock;
  #share = SHARE_MAX;
  #shareMin = SHARE_MIN;
  /** The three clocks' readings at the start of the current window. */
  #windowStartMs: number;
  #windowRanMs: number;
  #windowWaitedMs: number;
  /** When the last pause ends. `#ranMsAtPause` is the CPU time that had been used before that pause. */
  #pauseEndMs: number;
  #ranMsAtPause: number;

  constructor(clock: ProcessorClock = PROCESS_CLOCK) {
    this.#clock = clock;
    this.#windowStartMs = clock.nowMs();
    this.#windowRanMs = clock.ranMs();
    this.#windowWaitedMs = clock.waitedMs();
    this.#pauseEndMs = this.#windowStartMs;
    this.#ranMsAtPause = this.#windowRanMs;
  }

  /** Returns how long to pause after the piece of work that was just done. */
  pauseMs(): number {
    const [nowMs, ranMs] = [this.#clock.nowMs(), this.#clock.ranMs()];
    if (nowMs - this.#windowStartMs >= WINDOW_MS) this.#adjustShare(nowMs, ranMs);
    if (this.#share >= SHARE_MAX) return 0;
    // By `dueMs`, the CPU time used since the last pause will have averaged out to the share.
    const dueMs = this.#pauseEndMs + (ranMs - this.#ranMsAtPause) / this.#share;
    const pauseMs = Math.min(Math.max(0, dueMs - nowMs), PAUSE_MAX_MS);
    this.#pauseEndMs = nowMs + pauseMs;
    this.#ranMsAtPause = ranMs;
    return pauseMs;
  }

  /** Raises the minimum share, for work that would never finish at the current rate. */
  hurry(): void {
    this.#shareMin = Math.min(HURRY_FACTOR * this.#shareMin, SHARE_MAX);
    this.#share = Math.max(this.#share, this.#shareMin);
  }

  /** Lowers the minimum share, for work that is well ahead of schedule. */
  ease(): void {
    this.#shareMin = Math.max(this.#shareMin / HURRY_FACTOR, SHARE_MIN);
  }

  done(): void {
    this.#shareMin = SHARE_MIN;
  }

  #adjustShare(nowMs: number, ranMs: number): void {
    const waitedMs = this.#clock.waitedMs();
    const elapsedMs = nowMs - this.#windowStartMs;
    if (waitedMs - this.#windowWaitedMs > WAITED_MAX * elapsedMs) {
      // If the process used less than its share, its use is halved instead, so that the cut has an effect.
      const usedShare = (ranMs - this.#windowRanMs) / elapsedMs;
      this.#share = Math.max(Math.min(this.#share, usedShare) / 2, this.#shareMin);
    } else this.#share = Math.min(this.#share + SHARE_GROWTH, SHARE_MAX);
    this.#windowStartMs = nowMs;
    this.#windowRanMs = ranMs;
    this.#windowWaitedMs = waitedMs;
  }
}
