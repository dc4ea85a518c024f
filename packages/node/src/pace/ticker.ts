import { clearTimeout, performance, setTimeout } from "@raftkv/protocol/timers";
import type { Timer } from "@raftkv/protocol/timers";

/** Under load, a turn of the event loop comes at most this late. */
const LATE_MS = 20;
/** A timer may fire this early, because Node.js rounds its clock down. */
const EARLY_MS = 1;

/**
 * Counts the ticks that have fallen due, so that late timers do not stretch the election timeout.
 *
 * Ticks that a longer stall swallowed are not made up, because the leader's heartbeat or a majority's answers may be waiting
 * unread in a socket. For the same reason one turn never counts more than a third of an election timeout (R7).
 */
export class TickClock {
  readonly ticksMax: number;
  readonly #tickMs: number;
  #dueMs: number;

  constructor(tickMs: number, electionTimeoutMs: number, nowMs: number) {
    this.#tickMs = tickMs;
    this.ticksMax = Math.max(1, Math.floor(electionTimeoutMs / tickMs / 3));
    this.#dueMs = nowMs + tickMs;
  }

  /** Returns the time at which this many more ticks will be due. */
  dueMs(ticks: number): number {
    return this.#dueMs + (ticks - 1) * this.#tickMs;
  }

  /** Returns the number of ticks since the last call. `planned` is the number that the caller meant to wait for. */
  take(nowMs: number, planned = 1): number {
    if (nowMs < this.#dueMs) return 0;
    const due = 1 + Math.floor((nowMs - this.#dueMs) / this.#tickMs);
    this.#dueMs += due * this.#tickMs;
    return Math.min(due, planned + Math.ceil(LATE_MS / this.#tickMs), this.ticksMax);
  }
}

export interface TickerOptions {
  readonly tickMs: number;
  readonly electionTimeoutMs: number;
  /** A message from a peer runs the ticks if at least this many are due. */
  readonly heardTicks: number;
  /** Runs the ticks that are due, and returns how many may pass before the next call. */
  readonly onTicks: (nowMs: number, ticks: number) => number;
}

/** Drives a node's ticks. While nothing waits for one, the node sleeps through several and then runs them together. */
export class Ticker {
  readonly #options: TickerOptions;
  readonly #clock: TickClock;
  #timer: Timer | null = null;
  #planned = 1;
  #stopped = false;

  constructor(options: TickerOptions) {
    this.#options = options;
    this.#clock = new TickClock(options.tickMs, options.electionTimeoutMs, performance.now());
    this.#sleep(1);
  }

  /**
   * Call this before a peer's message is stepped. The ticks that passed before the message then do not count as silence after
   * it, and a follower ticks when the heartbeat has woken it anyway.
   */
  heard(): void {
    if (this.#planned > 1 && performance.now() >= this.#clock.dueMs(this.#options.heardTicks)) this.#run();
  }

  /** Ends the sleep, because an event has set a deadline. The ticks before the event are dropped, or they would shorten it. */
  wake(): void {
    if (this.#planned === 1) return;
    this.#clock.take(performance.now());
    this.#sleep(1);
  }

  stop(): void {
    this.#stopped = true;
    this.#sleep(1);
  }

  readonly #run = (): void => {
    const nowMs = performance.now();
    const ticks = this.#clock.take(nowMs + EARLY_MS, this.#planned);
    this.#planned = 1;
    this.#sleep(this.#options.onTicks(nowMs, ticks));
  };

  #sleep(ticks: number): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#planned = this.#stopped ? 1 : Math.max(1, Math.min(ticks, this.#clock.ticksMax));
    const delayMs = Math.max(1, Math.ceil(this.#clock.dueMs(this.#planned) - performance.now()));
    this.#timer = this.#stopped ? null : setTimeout(this.#run, delayMs);
  }
}
