import { clearTimeout, performance, setTimeout } from "@raftkv/base/timers";
import type { Timer } from "@raftkv/base/timers";

export function nextMultiple(nowMs: number, everyMs: number): number {
  return (Math.floor(nowMs / everyMs) + 1) * everyMs;
}

/**
 * Runs a task whenever the monotonic clock reaches a multiple of the period. This alignment lets a node's periodic
 * tasks share wake-ups. On an idle node, the wake-ups cost more than the tasks themselves.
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
    // A timer may fire a little early. `Math.max` keeps it from being set for the same due time again.
    this.#dueMs = nextMultiple(Math.max(nowMs, this.#dueMs), this.#everyMs);
    return setTimeout(this.#fire, Math.ceil(this.#dueMs - nowMs));
  }

  readonly #fire = (): void => {
    this.#timer = this.#arm();
    this.#run();
  };
}
