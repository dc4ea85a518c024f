const LOOK_MS = 100;
/** Shorter pauses are normal, and come from checks and garbage collection. */
const STOOD_MS_MIN = 500;

/** A stall of the clients' process, in milliseconds on the load's clock. */
export interface Standstill {
  readonly start: number;
  readonly end: number;
}

/**
 * Detects periods in which the clients' process was stopped or starved of CPU. Errors and late answers caused by such a
 * period are not blamed on raftkv.
 */
export class Standstills {
  readonly found: Standstill[] = [];
  readonly #nowMs: () => number;
  readonly #timer: NodeJS.Timeout;
  #lastMs: number;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
    this.#lastMs = nowMs();
    this.#timer = setInterval(() => this.look(), LOOK_MS);
  }

  /** Records a standstill if too much time has passed since the previous timer tick. */
  look(): void {
    const nowMs = this.#nowMs();
    if (nowMs - this.#lastMs >= STOOD_MS_MIN) this.found.push({ start: this.#lastMs, end: nowMs });
    this.#lastMs = nowMs;
  }

  close(): void {
    this.look();
    clearInterval(this.#timer);
  }
}

/** Returns how much of the given period was spent in standstills. */
export function stoodStillMs(standstills: readonly Standstill[], { end, start }: Standstill): number {
  return standstills.reduce(
    (sum, one) => sum + Math.max(Math.min(one.end, end) - Math.max(one.start, start), 0),
    0,
  );
}
