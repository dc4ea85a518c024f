const LOOK_MS = 100;
/** Less than this is what the process does beside: checks, and collecting garbage. */
const STOOD_MS_MIN = 500;

/** By the clock of the load, milliseconds. */
export interface Standstill {
  readonly start: number;
  readonly end: number;
}

/**
 * When the process that all clients are in did nothing: it was stopped, or got no processor. What a client did not hear then, and
 * could not end in time, is nobody's fault.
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

  /** Whether it was long since the last look, which comes by itself in a process that runs. */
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

/** How much of a time the process stood still, milliseconds. */
export function stoodStillMs(standstills: readonly Standstill[], { end, start }: Standstill): number {
  return standstills.reduce(
    (sum, one) => sum + Math.max(Math.min(one.end, end) - Math.max(one.start, start), 0),
    0,
  );
}
