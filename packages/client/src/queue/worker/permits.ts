import { TTL_MS_MAX } from "@raftkv/protocol";
import type { RaftKvError } from "@raftkv/protocol";
import { performance } from "@raftkv/base/timers";
import { increment } from "../../model/operations.js";
import type { QueueContext } from "../context.js";
import type { Rate } from "../queue-options.js";

/** A counter outlives its window by this long, so that a worker with a lagging clock does not restart it at 0. */
const SPARE_MS = 60_000;
/** A worker keeps a job whose permit has expired during the claim, if a new window begins within this time. */
const HOLD_MS_MAX = 5_000;
/** How often an exhausted counter is polled for returned permits. Only "long" windows, above this, return any. */
const POLL_MS = 1_000;
/**
 * The timeout of a request in a window longer than this. It is generous because an unknown outcome loses the permits.
 */
const REQUEST_MS = 120_000;
/** This number is below that of every real window. */
const NO_WINDOW = -1;

/**
 * One worker's part in a rate limit that all workers share (C20). An "epoch" is a worker under one lease.
 *
 * Each window of the cluster's time has a counter key. A worker asks for permits by incrementing it, and gets those
 * that keep the counter within `max`. A handler uses one permit as it starts. Permits are valid only in their window,
 * so those that an outage has delayed do not add to later ones. In a long window, the worker subtracts what it does not
 * use from the counter again.
 *
 * The epoch calls `waitMs`, and then `ask` if that has returned 0. Only one request runs at a time. `ask` either:
 * - increments the current window's counter, which is the usual case;
 * - polls that counter, if it is exhausted and the window is long; or
 * - "asks ahead" by incrementing a later window's counter, if the current one has nothing left or replies come late.
 */
export class Permits {
  readonly #context: QueueContext;
  readonly #rate: Rate;
  /** The number of the window that `#permitsLeft`, `#isExhausted` and `#surplus` describe. It may be a future one. */
  #window = NO_WINDOW;
  /** The permits that were granted and are not used yet. */
  #permitsLeft = 0;
  /** Whether the counter of the window has reached the limit. */
  #isExhausted = false;
  /** The part of the window's counter that this epoch has added and will not use. */
  #surplus = 0;
  /** Set by `waitMs` if a claimed job is waiting for a permit. The next `ask` then asks ahead instead of polling. */
  #asksAhead = false;
  #request: Promise<void> | null = null;
  /** The time of `performance.now()` at which an exhausted counter is read again. */
  #pollAtMs = Infinity;
  /** The cluster's time at the last request. */
  #askedAtMs = 0;
  /** The durations of the last two requests if their permits came too late, and otherwise 0. */
  #lateMs: readonly [number, number] = [0, 0];

  constructor(context: QueueContext, rate: Rate) {
    this.#context = context;
    this.#rate = rate;
  }

  get #hasLongWindows(): boolean {
    return this.#rate.perMs > POLL_MS;
  }

  get #isExhaustedWithNoneLeft(): boolean {
    return this.#isExhausted && this.#permitsLeft === 0;
  }

  /** Returns the number of the window `ms` from now. `earliestMs` is a time that the cluster has certainly reached. */
  #windowAfter(ms: number): number {
    return Math.floor((this.#context.clock.earliestMs + ms) / this.#rate.perMs);
  }

  get available(): number {
    return this.#window === this.#windowAfter(0) ? this.#permitsLeft : 0;
  }

  /** Whether no permit is left, and no new window begins within `HOLD_MS_MAX`. */
  get isUsedUp(): boolean {
    return this.#isExhaustedWithNoneLeft && this.#window >= this.#windowAfter(HOLD_MS_MAX);
  }

  /**
   * Returns the time until more permits may be had, or 0 if they may be asked for now. An epoch that holds a job asks
   * before the window begins. Otherwise workers with slow claims could take each other's permits for ever.
   */
  waitMs({ isHolding }: { readonly isHolding: boolean }): number {
    this.#forgetAfterReset();
    this.#asksAhead = isHolding && this.#isExhaustedWithNoneLeft && !this.isUsedUp;
    if (this.#asksAhead) return 0;
    const currentWindow = this.#windowAfter(0);
    const isExhaustedNow = this.#window === currentWindow && this.#isExhausted;
    const hasAskedAhead = this.#window > currentWindow;
    if (!isExhaustedNow && !hasAskedAhead) return 0;
    const mayPoll = isExhaustedNow && this.#hasLongWindows;
    const untilPollMs = mayPoll ? Math.max(0, this.#pollAtMs - performance.now()) : Infinity;
    const usableWindow = isExhaustedNow ? currentWindow + 1 : this.#window;
    const untilWindowMs = usableWindow * this.#rate.perMs - this.#context.clock.earliestMs + 1;
    // The estimate of the cluster's time may jump, so the wait is at most one window.
    return Math.min(untilPollMs, untilWindowMs, this.#rate.perMs);
  }

  use(): boolean {
    if (this.available === 0) return false;
    this.#permitsLeft -= 1;
    return true;
  }

  /** Asks for `count` more permits. Returns null if a request is on its way already. */
  ask(count: number): Promise<void> | null {
    return this.#request === null ? this.#track(this.#ask(count)) : null;
  }

  /** Gives back all permits but `needed`. Returns null if there are none, or if a request is on its way. */
  giveBack(needed: number): Promise<void> | null {
    if (!this.#hasLongWindows || this.#request !== null || this.#window < this.#windowAfter(0)) return null;
    const keptPermits = Math.min(this.#permitsLeft, needed);
    const count = this.#surplus + this.#permitsLeft - keptPermits;
    this.#permitsLeft = keptPermits;
    this.#surplus = 0;
    return count === 0 ? null : this.#track(this.#giveBack(count));
  }

  /** Gives back all permits, with those that are on their way. It never rejects. */
  async close(): Promise<void> {
    if (this.#hasLongWindows) await this.#request?.catch(() => {});
    await this.giveBack(0)?.catch(() => {});
  }

  #track(request: Promise<void>): Promise<void> {
    this.#request = request.finally(() => {
      this.#request = null;
      this.#pollAtMs = performance.now() + POLL_MS;
    });
    return this.#request;
  }

  async #giveBack(count: number): Promise<void> {
    try {
      this.#isExhausted = (await this.#addToCounter(this.#window, -count)) >= this.#rate.max;
    } catch (error) {
      // Permits that were given back twice would exceed the rate.
      if ((error as Partial<RaftKvError>).outcomeKnown === true) this.#surplus += count;
      throw error;
    }
  }

  /** Resolves with the counter's new value. */
  async #addToCounter(window: number, by: number): Promise<number> {
    const { client, layout } = this.#context;
    const { perMs } = this.#rate;
    const ttlSeconds = Math.min(2 * perMs + SPARE_MS, TTL_MS_MAX) / 1000;
    const counting = client.txn().then(increment(layout.counter(perMs, window), { by, ttlSeconds }));
    const [result] = (await counting.commit(perMs > REQUEST_MS ? { timeoutMs: REQUEST_MS } : {})).results;
    return result?.kind === "increment" ? result.value : Infinity;
  }

  async #ask(count: number): Promise<void> {
    const { client, clock, layout } = this.#context;
    const { max, perMs } = this.#rate;
    await clock.refresh();
    this.#forgetAfterReset();
    this.#askedAtMs = clock.earliestMs;
    const mayPoll = this.#hasLongWindows && this.#isExhausted && !this.#asksAhead;
    if (mayPoll && this.#window === this.#windowAfter(0)) {
      // Only poll the counter, to see whether another worker has given permits back.
      this.#isExhausted = Number((await client.get(layout.counter(perMs, this.#window)))?.text()) >= max;
      return;
    }
    const window = this.#windowToAsk();
    const sentMs = performance.now();
    const total = await this.#addToCounter(window, count);
    this.#recordGrant(window, count, total);
    const cameTooLate = window < this.#windowAfter(0);
    this.#lateMs = [this.#lateMs[1], cameTooLate ? performance.now() - sentMs : 0];
  }

  /** Adding `count` has brought a counter to `total`. The part within `max` is granted, and the rest is `#surplus`. */
  #recordGrant(window: number, count: number, total: number): void {
    const { max } = this.#rate;
    if (window !== this.#window) {
      this.#window = window;
      this.#permitsLeft = 0;
      this.#surplus = 0;
    }
    const granted = Math.max(0, Math.min(count, max - (total - count)));
    this.#permitsLeft += granted;
    this.#surplus += count - granted;
    this.#isExhausted = total >= max;
  }

  #windowToAsk(): number {
    // A worker whose requests take longer than a window would never get a permit in time, so it asks ahead.
    const windowAtReply = this.#windowAfter(Math.min(...this.#lateMs));
    return Math.max(windowAtReply, this.#isExhaustedWithNoneLeft ? this.#window + 1 : 0);
  }

  /** An operator may set the queue's time back, and the epoch must then not wait for the window that it had reached. */
  #forgetAfterReset(): void {
    if (this.#context.clock.earliestMs >= this.#askedAtMs - HOLD_MS_MAX) return;
    this.#window = NO_WINDOW;
    this.#permitsLeft = 0;
    this.#isExhausted = false;
  }
}
