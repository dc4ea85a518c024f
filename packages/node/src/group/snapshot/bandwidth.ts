/** A sender that was delayed may make up for at most this many milliseconds of unused bandwidth in one burst. */
const BURST_MS = 50;

/** A rate limiter in bytes per second, shared by several senders. */
export class Bandwidth {
  readonly #bytesPerMs: number;
  /** The time at which all bytes reserved so far will have been sent. */
  #takenUntilMs = 0;

  constructor(bytesPerSecond: number) {
    this.#bytesPerMs = bytesPerSecond / 1_000;
  }

  /** Reserves `bytes`, and returns the milliseconds to wait before sending them. */
  take(bytes: number, nowMs: number): number {
    const fromMs = Math.max(this.#takenUntilMs, nowMs - BURST_MS);
    this.#takenUntilMs = fromMs + bytes / this.#bytesPerMs;
    return Math.max(0, fromMs - nowMs);
  }
}
