import { performance } from "@raftkv/protocol/timers";
import { increment } from "../../model/operations.js";
import type { QueueContext } from "../context.js";
import type { Rate } from "../queue-options.js";

/** A counter outlives its window by this long, so that a worker whose reading lags does not begin it anew. */
const SPARE_MS = 60_000;
/** A job whose permit has ended during its claim stays with its worker if another can be had within this time. */
const HOLD_MS_MAX = 5_000;

/**
 * A shift's share of a rate. Each window of the cluster's time has a counter, and the first `max` increments of it are
 * permits. A handler uses one as it starts, and only within that window, so permits that an outage has delayed do not
 * add up with later ones (C20).
 */
export class Permits {
  readonly #context: QueueContext;
  readonly #rate: Rate;
  #window = -1;
  #left = 0;
  /** Whether the counter of the window has reached the limit. */
  #isExhausted = false;
  #isAsking = false;
  /** The cluster's time at the last request. */
  #askedAtMs = 0;
  /** The durations of the last two requests if their permits came too late, and otherwise 0. */
  #lateMs: readonly [number, number] = [0, 0];

  constructor(context: QueueContext, rate: Rate) {
    this.#context = context;
    this.#rate = rate;
  }

  get available(): number {
    return this.#window === this.#windowAfter(0) ? this.#left : 0;
  }

  /** Whether no handler can start for a long time. */
  get isUsedUp(): boolean {
    return this.#isSpent && this.#window >= this.#windowAfter(HOLD_MS_MAX);
  }

  /**
   * Returns the time until more permits may be had, or 0 if they may be asked for now. A shift that holds a job asks
   * before the window begins. Otherwise workers with slow claims could take each other's permits for ever.
   */
  waitMs({ isHolding }: { readonly isHolding: boolean }): number {
    this.#forgetAfterReset();
    if (isHolding && this.#isSpent && !this.isUsedUp) return 0;
    const now = this.#windowAfter(0);
    const next = this.#window === now && this.#isExhausted ? now + 1 : this.#window;
    if (next <= now) return 0;
    // The reading may jump, so the shift looks again after one window at the latest.
    return Math.min(this.#rate.perMs, next * this.#rate.perMs - this.#context.clock.earliestMs + 1);
  }

  use(): boolean {
    if (this.available === 0) return false;
    this.#left -= 1;
    return true;
  }

  /** Asks for `count` more permits. Returns null if a request is on its way already. */
  ask(count: number, signal: AbortSignal): Promise<void> | null {
    if (this.#isAsking) return null;
    this.#isAsking = true;
    return this.#ask(count, signal).finally(() => (this.#isAsking = false));
  }

  async #ask(count: number, signal: AbortSignal): Promise<void> {
    const { client, clock, layout } = this.#context;
    const { max, perMs } = this.#rate;
    await clock.refresh();
    this.#forgetAfterReset();
    this.#askedAtMs = clock.earliestMs;
    // A worker whose requests take longer than a window would never get a permit in time, so it asks ahead.
    const reached = this.#windowAfter(Math.min(...this.#lateMs));
    const [window, sentMs] = [Math.max(reached, this.#isSpent ? this.#window + 1 : 0), performance.now()];
    const ttlSeconds = (2 * perMs + SPARE_MS) / 1000;
    const counting = increment(`${layout.rate}${perMs}/${window}`, { by: count, ttlSeconds });
    const [result] = (await client.txn().then(counting).commit({ signal })).results;
    const total = result?.kind === "increment" ? result.value : Infinity;
    const granted = Math.max(0, Math.min(count, max - (total - count)));
    this.#left = granted + (window === this.#window ? this.#left : 0);
    [this.#window, this.#isExhausted] = [window, total >= max];
    this.#lateMs = [this.#lateMs[1], window < this.#windowAfter(0) ? performance.now() - sentMs : 0];
  }

  /** An operator may set the queue's time back, and the shift must then not wait for the window that it had reached. */
  #forgetAfterReset(): void {
    if (this.#context.clock.earliestMs >= this.#askedAtMs - HOLD_MS_MAX) return;
    [this.#window, this.#left, this.#isExhausted] = [-1, 0, false];
  }

  get #isSpent(): boolean {
    return this.#isExhausted && this.#left === 0;
  }

  #windowAfter(ms: number): number {
    return Math.floor((this.#context.clock.earliestMs + ms) / this.#rate.perMs);
  }
}
