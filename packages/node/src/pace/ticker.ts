import { clearTimeout, performance, setTimeout } from "@raftkv/protocol/timers";
import type { Timer } from "@raftkv/protocol/timers";

/** A timer that fires up to this late is normal under load. A longer delay counts as a stall. */
const LATE_MS = 20;
/** A timer may fire this early, because Node.js rounds its clock down. */
const EARLY_MS = 1;

/**
 * Counts the ticks that are due, so that late timers do not stretch the election timeout.
 *
 * Ticks missed during a stall are dropped. Running them could cause a false timeout, because heartbeats or responses
 * may be waiting unread in a socket. For the same reason, one call counts at most a third of an election timeout (R7).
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

  /** Returns the time at which `ticks` more ticks will be due. */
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
  /** A message from a peer ends the sleep if at least this many ticks are due. */
  readonly heardTicks: number;
  /** Runs the ticks that are due, and returns how many ticks may pass before the next call. */
  readonly onTicks: (nowMs: number, ticks: number) => number;
}

/** Drives a node's ticks. An idle node sleeps through several ticks and then runs them together. */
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
   * Call this before passing a peer's message to the core. It runs the ticks that are already due, which would
   * otherwise count as silence after the message. It also saves a follower a separate wake-up for those ticks.
   */
  heard(): void {
    if (this.#planned > 1 && performance.now() >= this.#clock.dueMs(this.#options.heardTicks)) this.#run();
  }

  /** Ends the sleep when an event has set a deadline. Ticks already due are dropped, to keep the deadline intact. */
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
