import { performance, setImmediate } from "@raftkv/protocol/timers";

/** The key under which a lease has its `Renewals`. It is a symbol so that it is no part of the promised interface. */
export const RENEWALS = Symbol("renewals");

/** A timer that is late by more than this share of the TTL has had a part in the loss of the lease. */
const BLOCKED_SHARE = 0.1;

/** The renewals of one lease, and the means to put them before code that may block the event loop. */
export class Renewals {
  /** The `performance.now()` time at which the next renewal is due. */
  dueAtMs = 0;
  /** The longest delay of a timer of the lease since its renewals last were all answered. */
  lateMs = 0;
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

  /** The end of the message about the lease's loss. It is empty unless a blocked event loop is the likely cause. */
  get hint(): string {
    if (this.lateMs <= this.#ttlMs * BLOCKED_SHARE) return "";
    return `; the event loop was blocked for at least ${Math.floor(this.lateMs)} ms: block it for less than half of ttlSeconds, or raise ttlSeconds`;
  }

  /** The time for which the cluster keeps the lease if the latest unanswered renewal has reached it. */
  get hopedMs(): number {
    return (this.#unanswered.at(-1) ?? -Infinity) + this.#ttlMs - performance.now();
  }

  /** Whether the unanswered renewals continue a lease that ends at `untilMs` without a gap, and for `marginMs` more. */
  mayHaveSaved(untilMs: number, marginMs: number): boolean {
    let endMs = untilMs;
    for (const sentAt of this.#unanswered) if (sentAt < endMs) endMs = Math.max(endMs, sentAt + this.#ttlMs);
    return endMs > performance.now() + marginMs;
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
    if (!this.isUnanswered) this.lateMs = Math.max(this.lateMs, sentAt - this.dueAtMs);
    this.#unanswered.push(sentAt);
    this.dueAtMs = sentAt + this.#ttlMs / 3;
  }

  ended(isRenewed: boolean): void {
    this.#unanswered.shift();
    if (!isRenewed) return;
    if (!this.isUnanswered) this.lateMs = 0;
    this.#onRenewed?.();
    this.#onRenewed = null;
  }
}
