import { clearTimeout, performance, setTimeout } from "@raftkv/protocol/timers";
import type { Timer } from "@raftkv/protocol/timers";

/** Returns the first multiple of `everyMs` after `nowMs`. */
export function nextMultiple(nowMs: number, everyMs: number): number {
  return (Math.floor(nowMs / everyMs) + 1) * everyMs;
}

/**
 * Runs a task at the multiples of its period on the monotonic clock. The periodic tasks of a node then share their wake-ups,
 * which on an idle node cost more than the tasks do.
 */
export class Periodic {
  readonly #run: () => void;
  readonly #everyMs: number;
  #dueMs = 0;
  #timer: Timer;

  constructor(run: () => void, everyMs: number) {
    this.#run = run;
    this.#everyMs = everyMs;
    this.#timer = this.#arm();
  }

  stop(): void {
    clearTimeout(this.#timer);
  }

  #arm(): Timer {
    const nowMs = performance.now();
    // A timer may fire a little early, and must not be armed for the same moment again.
    this.#dueMs = nextMultiple(Math.max(nowMs, this.#dueMs), this.#everyMs);
    return setTimeout(this.#fire, Math.ceil(this.#dueMs - nowMs));
  }

  readonly #fire = (): void => {
    this.#timer = this.#arm();
    this.#run();
  };
}
