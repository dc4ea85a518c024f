import { NUMERIC_SETTINGS } from "../../settings/numeric/table.js";

/** The number that stands for `--snapshot-bytes-per-second auto`. */
const AUTO = 0;
/** A sender that was delayed may make up for at most this many milliseconds of unused bandwidth in one burst. */
const BURST_MS = 50;

/** A rate limiter in bytes per second, shared by several senders. */
export class Bandwidth {
  readonly #bytesPerMs: number;
  readonly #isAuto: boolean;
  /** The time at which all bytes reserved so far will have been sent. */
  #takenUntilMs = 0;

  /** With `AUTO`, the default limit applies, except to a sender that knows of no active clients. */
  constructor(bytesPerSecond: number) {
    const isAuto = bytesPerSecond === AUTO;
    this.#bytesPerMs = (isAuto ? NUMERIC_SETTINGS.snapshotBytesPerSecond.default : bytesPerSecond) / 1_000;
    this.#isAuto = isAuto;
  }

  /** Reserves `bytes`, and returns the milliseconds to wait before sending them. One sender may ask for `auto`. */
  take(bytes: number, nowMs: number, { asksAuto = false, isQuiet = false } = {}): number {
    if ((this.#isAuto || asksAuto) && isQuiet) return 0;
    const fromMs = Math.max(this.#takenUntilMs, nowMs - BURST_MS);
    this.#takenUntilMs = fromMs + bytes / this.#bytesPerMs;
    return Math.max(0, fromMs - nowMs);
  }
}
