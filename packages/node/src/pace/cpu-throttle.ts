import { performance } from "@raftkv/protocol/timers";
import { processorWaitMs } from "./processor-wait.js";

/** The share is adjusted this often. */
const WINDOW_MS = 100;
/** Processors are contended when the event loop waited for one for more than this part of the time. */
const WAITED_MAX = 0.05;
/** A share is a part of one processor. With the largest share there are no pauses. */
const SHARE_MIN = 0.2;
const SHARE_MAX = 2;
/** A share is halved as long as others wait, and grows slowly when they do not. */
const SHARE_GROWTH = 0.02;
const HURRY_FACTOR = 1.15;
/** No pause is longer, however much work was done at once. */
const PAUSE_MAX_MS = 100;
const MICROS_PER_MS = 1_000;

/** The clocks that a throttle reads, all in milliseconds since some moment. */
export interface ProcessorClock {
  readonly nowMs: () => number;
  /** The processor time of all threads of this process. */
  readonly ranMs: () => number;
  /** The time that the event loop waited for a processor. */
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
 * Throttles work that can wait, so that it takes no processor from work that cannot: a member that was away catches up while
 * others, perhaps on the same machine, answer clients. With processors to spare it goes at full speed.
 *
 * The share of one processor that this process may take grows additively and shrinks multiplicatively, as TCP shares a link
 * (Chiu, Jain, 1989).
 */
export class CpuThrottle {
  readonly #clock: ProcessorClock;
  #share = SHARE_MAX;
  #shareMin = SHARE_MIN;
  #windowMs: number;
  #windowRanMs: number;
  #windowWaitedMs: number;
  #pausedMs: number;
  #pausedRanMs: number;

  constructor(clock: ProcessorClock = PROCESS_CLOCK) {
    this.#clock = clock;
    this.#windowMs = clock.nowMs();
    this.#windowRanMs = clock.ranMs();
    this.#windowWaitedMs = clock.waitedMs();
    this.#pausedMs = this.#windowMs;
    this.#pausedRanMs = this.#windowRanMs;
  }

  /** Returns how long to pause after the piece of work that was just done. */
  pauseMs(): number {
    const [nowMs, ranMs] = [this.#clock.nowMs(), this.#clock.ranMs()];
    if (nowMs - this.#windowMs >= WINDOW_MS) this.#adjustShare(nowMs, ranMs);
    if (this.#share >= SHARE_MAX) return 0;
    const dueMs = this.#pausedMs + (ranMs - this.#pausedRanMs) / this.#share;
    const pauseMs = Math.min(Math.max(0, dueMs - nowMs), PAUSE_MAX_MS);
    this.#pausedMs = nowMs + pauseMs;
    this.#pausedRanMs = ranMs;
    return pauseMs;
  }

  /** Raises the smallest share, for work that would never end at the present one. */
  hurry(): void {
    this.#shareMin = Math.min(HURRY_FACTOR * this.#shareMin, SHARE_MAX);
    this.#share = Math.max(this.#share, this.#shareMin);
  }

  /** Lowers the smallest share, for work that will end much sooner than it must. */
  ease(): void {
    this.#shareMin = Math.max(this.#shareMin / HURRY_FACTOR, SHARE_MIN);
  }

  /** The work is done, so later work begins with the smallest share again. */
  done(): void {
    this.#shareMin = SHARE_MIN;
  }

  #adjustShare(nowMs: number, ranMs: number): void {
    const waitedMs = this.#clock.waitedMs();
    const tookMs = nowMs - this.#windowMs;
    if (waitedMs - this.#windowWaitedMs > WAITED_MAX * tookMs) {
      const took = (ranMs - this.#windowRanMs) / tookMs;
      this.#share = Math.max(Math.min(this.#share, took) / 2, this.#shareMin);
    } else this.#share = Math.min(this.#share + SHARE_GROWTH, SHARE_MAX);
    this.#windowMs = nowMs;
    this.#windowRanMs = ranMs;
    this.#windowWaitedMs = waitedMs;
  }
}
