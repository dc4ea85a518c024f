import { simulator } from "@raftkv/base";
import { clearTimeout, performance, setTimeout } from "@raftkv/base/timers";
import type { Timer } from "@raftkv/base/timers";

/** A timer that fires up to this late is normal under load. A longer delay counts as a stall. */
const LATE_MS = 20;
/** A timer may fire this early, because Node.js rounds its clock down. */
const EARLY_MS = 1;

/**
 * Counts the Raft ticks that are due by the clock, so that late timers do not stretch the election timeout.
 *
 * If the process stalls, the ticks that it missed are dropped. Running them could cause a false election timeout,
 * because heartbeats or responses may be waiting unread in a socket. For the same reason, `take` returns at most a
 * third of an election timeout (R7).
 */
export class TickClock {
  readonly ticksMax: number;
  readonly #tickMs: number;
  #nextTickMs: number;

  constructor(tickMs: number, electionTimeoutMs: number, nowMs: number) {
    this.#tickMs = tickMs;
    this.ticksMax = Math.max(1, Math.floor(electionTimeoutMs / tickMs / 3));
    this.#nextTickMs = nowMs + tickMs;
  }

  /** Returns the time at which `ticks` more ticks will be due. */
  dueMs(ticks: number): number {
    return this.#nextTickMs + (ticks - 1) * this.#tickMs;
  }

  /** Returns the number of ticks since the last call. `plannedTicks` is how many the caller meant to wait for. */
  take(nowMs: number, plannedTicks = 1): number {
    if (nowMs < this.#nextTickMs) return 0;
    const dueTicks = 1 + Math.floor((nowMs - this.#nextTickMs) / this.#tickMs);
    this.#nextTickMs += dueTicks * this.#tickMs;
    simulator?.mark("a stalled process drops the ticks that it missed", dueTicks > this.ticksMax);
    return Math.min(dueTicks, plannedTicks + Math.ceil(LATE_MS / this.#tickMs), this.ticksMax);
  }
}

export interface TickerOptions {
  readonly tickMs: number;
  readonly electionTimeoutMs: number;
  /** `heard` runs the ticks that are due only if there are at least this many. */
  readonly heardTicks: number;
  /** Runs the ticks that are due, and returns how many ticks may pass before the next call. */
  readonly onTicks: (nowMs: number, ticks: number) => number;
}

/** Drives a node's ticks. An idle node sleeps through several ticks and then runs them together. */
export class Ticker {
  readonly #options: TickerOptions;
  readonly #clock: TickClock;
  #timer: Timer | null = null;
  /** The number of ticks that the current sleep was meant to last. It is 1 on a busy node. */
  #plannedTicks = 1;
  /** The number of ticks that the timer is set for, which `hurry` can make lower than `#plannedTicks`. */
  #timerTicks = 1;
  #stopped = false;

  constructor(options: TickerOptions) {
    this.#options = options;
    this.#clock = new TickClock(options.tickMs, options.electionTimeoutMs, performance.now());
    this.#sleep(1);
  }

  /**
   * Runs the ticks that became due while the node slept. Call this before passing a peer's message to the Raft core. If
   * the ticks ran after the message, the core would count them as time in which the peer was silent. Running them now
   * also saves a follower a separate wake-up.
   */
  heard(): void {
    if (this.#plannedTicks > 1 && performance.now() >= this.#clock.dueMs(this.#options.heardTicks))
      this.#run();
  }

  /**
   * Ends the sleep because an event has started a timeout. The ticks that are already due are dropped: they belong to
   * the time before the event, and must not count towards the new timeout.
   */
  wake(): void {
    if (this.#plannedTicks === 1) return;
    simulator?.mark("a sleeping ticker is woken");
    this.#clock.take(performance.now());
    this.#sleep(1);
  }

  /** Shortens a long sleep to `heardTicks`, because a client's request has come. No tick is dropped (R34). */
  hurry(): void {
    const { heardTicks } = this.#options;
    if (this.#timerTicks > heardTicks + 1) this.#setTimer(heardTicks);
  }

  stop(): void {
    this.#stopped = true;
    // Once stopped, `#sleep` clears the timer and sets no new one.
    this.#sleep(1);
  }

  readonly #run = (): void => {
    const nowMs = performance.now();
    const ticks = this.#clock.take(nowMs + EARLY_MS, this.#plannedTicks);
    this.#plannedTicks = 1;
    this.#sleep(this.#options.onTicks(nowMs, ticks));
  };

  #sleep(ticks: number): void {
    this.#plannedTicks = this.#stopped ? 1 : Math.max(1, Math.min(ticks, this.#clock.ticksMax));
    this.#setTimer(this.#plannedTicks);
  }

  #setTimer(ticks: number): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timerTicks = ticks;
    const delayMs = Math.max(1, Math.ceil(this.#clock.dueMs(ticks) - performance.now()));
    this.#timer = this.#stopped ? null : setTimeout(this.#run, delayMs);
  }
}
