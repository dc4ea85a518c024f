import { performance, setImmediate } from "@raftkv/protocol/timers";

/** The key under which a lease has its `Renewals`. It is a symbol so that it is no part of the promised interface. */
export const RENEWALS = Symbol("renewals");

/** The renewals of one lease, and the means to put them before code that may block the event loop. */
export class Renewals {
  /** The `performance.now()` time at which the next renewal is due. */
  dueAtMs = 0;
  /** Sends all due renewals of the client. It belongs before and after code that may block the event loop. */
  readonly keepUp: () => void;
  readonly #ttlMs: number;
  /** The times at which the unanswered renewals were sent. */
  readonly #unanswered: number[] = [];
  #onRenewed: (() => void) | null = null;

  constructor(ttlMs: number, keepUp: () => void) {
    this.#ttlMs = ttlMs;
    this.keepUp = keepUp;
  }

  get isUnanswered(): boolean {
    return this.#unanswered.length > 0;
  }

  /** The time for which the cluster keeps the lease if the latest unanswered renewal has reached it. */
  get hopedMs(): number {
    return (this.#unanswered.at(-1) ?? -Infinity) + this.#ttlMs - performance.now();
  }

  /** Whether an unanswered renewal was sent in time, before `untilMs`, and would still hold for `marginMs`. */
  mayHaveSaved(untilMs: number, marginMs: number): boolean {
    const endMs = performance.now() + marginMs;
    return this.#unanswered.some((sentAt) => sentAt < untilMs && sentAt + this.#ttlMs > endMs);
  }

  /** Resolves in a callback of its own, right after `keepUp`, so that the times of blocking callers do not add up. */
  pace(): Promise<void> {
    return new Promise((resolve) => setImmediate(() => resolve(this.keepUp())));
  }

  /** Calls `listener` after the next successful renewal, in place of any earlier listener. */
  whenRenewed(listener: () => void): void {
    this.#onRenewed = listener;
  }

  sent(sentAt: number): void {
    this.#unanswered.push(sentAt);
    this.dueAtMs = sentAt + this.#ttlMs / 3;
  }

  ended(isRenewed: boolean): void {
    this.#unanswered.shift();
    if (!isRenewed) return;
    this.#onRenewed?.();
    this.#onRenewed = null;
  }
}
