import { performance } from "@raftkv/protocol/timers";
import { ConnectionError, ERROR } from "./errors.js";

/**
 * A token bucket for frames that carry no request: pings, settings, resets, empty frames and the like. Each is cheap to send and makes
 * a server work (RFC 9113, 10.5).
 */
export class ControlBudget {
  readonly #perSecond: number;
  #left: number;
  #filledAtMs = performance.now();

  constructor(perSecond: number) {
    this.#perSecond = perSecond;
    this.#left = perSecond;
  }

  /** @throws {ConnectionError} */
  spend(frames = 1): void {
    this.#left -= frames;
    if (this.#left >= 0) return;
    const nowMs = performance.now();
    this.earn(Math.floor(((nowMs - this.#filledAtMs) * this.#perSecond) / 1000));
    this.#filledAtMs = nowMs;
    if (this.#left >= 0) return;
    throw new ConnectionError(
      ERROR.enhanceYourCalm,
      `more than ${this.#perSecond} frames without a request came in a second`,
    );
  }

  /** Clients answer data with window updates, and gRPC's also with a ping that measures the link. */
  earn(frames: number): void {
    this.#left = Math.min(this.#perSecond, this.#left + frames);
  }
}
