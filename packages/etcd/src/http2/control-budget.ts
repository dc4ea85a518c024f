import { performance } from "@raftkv/base/timers";
import { ConnectionError, ERROR } from "./errors.js";

const PERIOD_SECONDS = 10;

/** A token bucket that limits floods of pings, settings, resets, empty frames and the like (RFC 9113, 10.5). */
export class ControlBudget {
  readonly #framesMax: number;
  readonly #onSpent: (frames: number) => void;
  #left: number;
  #filledAtMs = performance.now();

  constructor(framesMax: number, onSpent: (frames: number) => void) {
    this.#onSpent = onSpent;
    this.#framesMax = framesMax;
    this.#left = framesMax;
  }

  /** @throws {ConnectionError} if the budget is exhausted. */
  spend(frames = 1): void {
    this.#onSpent(frames);
    this.#left -= frames;
    if (this.#left >= 0) return;
    const nowMs = performance.now();
    this.earn(Math.floor(((nowMs - this.#filledAtMs) * this.#framesMax) / (PERIOD_SECONDS * 1000)));
    this.#filledAtMs = nowMs;
    if (this.#left >= 0) return;
    throw new ConnectionError(
      ERROR.enhanceYourCalm,
      `more than ${this.#framesMax} frames without a request came in ${PERIOD_SECONDS} seconds`,
    );
  }

  /** Adds tokens. Sending data earns tokens, because clients respond to data with window updates and pings. */
  earn(frames: number): void {
    this.#left = Math.min(this.#framesMax, this.#left + frames);
  }
}
