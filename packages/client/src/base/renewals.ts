import { performance, setImmediate } from "@raftkv/base/timers";

/** The key of a `Lease`'s `Renewals`. A symbol keeps the property out of the public API. */
export const RENEWALS = Symbol("renewals");

/** If a timer was late by more than this fraction of the TTL, a lost lease is blamed on a blocked event loop. */
const BLOCKED_SHARE = 0.1;
/** After a suspend, the cluster has this long to confirm a lease. It may have slept too, and then still has it (C33). */
const ASKING_MS = 500;

/**
 * Tracks the keep-alives ("renewals") of one lease: when the next is due, and which are unanswered.
 *
 * Timers do not fire while the application blocks the event loop. Code that calls the application's handlers therefore
 * uses `keepUp` or `pace` to send the due renewals between two handlers.
 */
export class Renewals {
  /** The time on the `LeaseClock` at which the next renewal is due. */
  dueAtMs = 0;
  /** The most that a timer of this lease has been late since all its renewals were last answered. */
  lateMs = 0;
  /** Sends the due renewals of all the client's leases. Call it before and after code that may block the event loop. */
  readonly keepUp: () => void;
  /** Is called just before each renewal is sent, so that its requests travel with the renewal. */
  onSent: ((timeoutMs: number) => void) | null = null;
  readonly #ttlMs: number;
  readonly #clock: { now(): number };
  /** The times at which the unanswered renewals were sent. */
  readonly #unanswered: number[] = [];
  #onRenewed: (() => void) | null = null;
  /** This is a time of `performance.now()`, so that a second suspend does not use it up. */
  #askingUntilMs = -Infinity;

  constructor(ttlMs: number, keepUp: () => void, clock: { now(): number } = performance) {
    this.#clock = clock;
    this.#ttlMs = ttlMs;
    this.keepUp = keepUp;
  }

  get isUnanswered(): boolean {
    return this.#unanswered.length > 0;
  }

  /** The time that the cluster still has to confirm the lease after a suspend. It is negative once that is over. */
  get askingMs(): number {
    return this.#askingUntilMs - performance.now();
  }

  beginAsking(): void {
    this.#askingUntilMs = performance.now() + ASKING_MS;
  }

  /** A suffix for the message of a lost lease. It is empty unless a suspend or a blocked event loop is the likely cause. */
  get hint(): string {
    if (this.askingMs > -ASKING_MS) return "; the machine was suspended";
    if (this.lateMs <= this.#ttlMs * BLOCKED_SHARE) return "";
    return `; the event loop was blocked for at least ${Math.floor(this.lateMs)} ms: block it for less than half of ttlSeconds, or raise ttlSeconds`;
  }

  /** The time for which the cluster keeps the lease if the latest unanswered renewal has reached it. */
  get hopedMs(): number {
    return (this.#unanswered.at(-1) ?? -Infinity) + this.#ttlMs - this.#clock.now();
  }

  /**
   * Returns whether the lease, which is confirmed only until `untilMs`, would last at least `marginMs` from now if its
   * unanswered renewals have arrived. A renewal counts only if it was sent before the lease would have expired.
   */
  mayHaveSaved(untilMs: number, marginMs: number): boolean {
    let endMs = untilMs;
    for (const sentAt of this.#unanswered) if (sentAt < endMs) endMs = Math.max(endMs, sentAt + this.#ttlMs);
    return endMs > this.#clock.now() + marginMs;
  }

  /**
   * Yields to the event loop, sends the due renewals, and resolves. Each caller resumes in a separate callback, so
   * renewals can be sent between two callers that both block.
   */
  pace(): Promise<void> {
    return new Promise((resolve) => setImmediate(() => resolve(this.keepUp())));
  }

  /** Calls `listener` after the next successful renewal, in place of any earlier listener. */
  whenRenewed(listener: () => void): void {
    this.#onRenewed = listener;
  }

  sent(sentAt: number, timeoutMs: number): void {
    if (!this.isUnanswered) this.lateMs = Math.max(this.lateMs, sentAt - this.dueAtMs);
    this.#unanswered.push(sentAt);
    this.dueAtMs = sentAt + this.#ttlMs / 3;
    this.onSent?.(timeoutMs);
  }

  /** Records that the oldest unanswered renewal has succeeded or failed. */
  ended(isRenewed: boolean): void {
    this.#unanswered.shift();
    if (!isRenewed) return;
    if (!this.isUnanswered) this.lateMs = 0;
    this.#onRenewed?.();
    this.#onRenewed = null;
  }
}
