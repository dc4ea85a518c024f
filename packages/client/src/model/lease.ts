import { simulator } from "@raftkv/base";
import { RaftKvError } from "@raftkv/protocol";
import { clearTimeout, performance, setImmediate, setTimeout } from "@raftkv/base/timers";
import type { Timer } from "@raftkv/base/timers";
import { invalid } from "../base/invalid.js";
import { RENEWALS, Renewals } from "../base/renewals.js";
import { callListener } from "../base/listener.js";
import { NO_OPTIONS, OptionNames } from "../options/option-names.js";
import type { NamesOf } from "../options/option-names.js";
import { HOLDER_OPTIONS, REQUEST_NAMES } from "../options/options.js";
import type { RequestOptions } from "../options/options.js";

/** An option shared by leases, locks and elections. */
export interface MarginOption {
  /**
   * If renewal keeps failing, the lease counts as lost while this percentage of its TTL is still left. The holder then
   * has time to stop before another holder starts. From 1 to 50; defaults to 10.
   */
  readonly marginPercent?: number | undefined;
}

/** The options of `client.attachLease`. */
export interface AttachOptions extends RequestOptions, MarginOption {
  /** Called once if the lease is lost. It is not called after `revoke` or when the client is closed. */
  readonly onLost?: ((reason: RaftKvError) => void) | undefined;
}

/** The options of `client.lease`. */
export interface LeaseOptions extends AttachOptions {
  /** How long the cluster keeps the lease after the last renewal. The client renews it after a third of that time. */
  readonly ttlSeconds: number;
}

const ATTACH_NAMES: NamesOf<AttachOptions> = { ...REQUEST_NAMES, marginPercent: true, onLost: true };

export const LEASE_OPTIONS = new OptionNames<LeaseOptions>({ ...ATTACH_NAMES, ttlSeconds: true });

export const ATTACH_OPTIONS = new OptionNames<AttachOptions>(ATTACH_NAMES, {
  ignores: ["ttlSeconds"],
  mayBeCallback: true,
});

/** What a lease needs from the client that renews it. */
interface Keeper {
  readonly clock?: { now(): number };
  readonly dispatcher: { readonly hedge: { readonly refusal: RaftKvError | null } | null };
  renew(lease: Lease): void;
  keepUp(): void;
  revoke(lease: number, options: RequestOptions): Promise<{ readonly deleted: number }>;
  forget(lease: Lease): void;
}

export interface Granted {
  readonly lease: number;
  readonly ttlMs: number;
  /** The time on the `LeaseClock` at which the request was sent. */
  readonly sentAt: number;
  readonly marginPercent?: number | undefined;
}

const MARGIN_PERCENT = 10;
/** A renewal is sent after a third of the TTL. A larger margin would leave too little time for its reply. */
const MARGIN_PERCENT_MAX = 50;

export function toMarginPercent(value: number | undefined): number {
  if (value === undefined) return MARGIN_PERCENT;
  if (Number.isFinite(value) && value >= 1 && value <= MARGIN_PERCENT_MAX) return value;
  const message = `marginPercent is ${String(value)}: allowed is from 1 to ${MARGIN_PERCENT_MAX}`;
  throw invalid(message);
}

/**
 * A lease, whose keys are deleted when it ends. The client renews the lease until it is revoked or the client closes.
 * The lease is lost for good if a renewal does not succeed in time, or if the cluster no longer knows the lease.
 */
export class Lease {
  /** The id by which other clients can inspect, renew or revoke the lease. */
  readonly id: number;
  /** How long the cluster keeps the lease after the last renewal. */
  readonly ttlMs: number;
  /** @internal */
  readonly [RENEWALS]: Renewals;
  /** The lease counts as lost this long before it expires. */
  readonly #marginMs: number;
  readonly #keeper: Keeper;
  readonly #clock: { now(): number };
  readonly #onLost: ((reason: RaftKvError) => void) | null;
  readonly #lost = new AbortController();
  /** The time on the `LeaseClock` until which the cluster is guaranteed to keep the lease. */
  #expiresAtMs: number;
  /** False once the lease is stopped, revoked or lost. */
  #isRenewing = true;
  #isReleased = false;
  /** The reason why the latest renewal has failed. */
  #failure: RaftKvError | null = null;
  #renewalTimer: Timer | null = null;
  #lossTimer: Timer | null = null;

  /** @internal Use `client.lease`. */
  constructor(keeper: Keeper, granted: Granted, onLost: ((reason: RaftKvError) => void) | null) {
    this.id = granted.lease;
    this.ttlMs = granted.ttlMs;
    this.#marginMs = (granted.ttlMs * toMarginPercent(granted.marginPercent)) / 100;
    this.#clock = keeper.clock ?? performance;
    this[RENEWALS] = new Renewals(granted.ttlMs, () => keeper.keepUp(), this.#clock);
    this.#keeper = keeper;
    this.#onLost = onLost;
    this.#expiresAtMs = granted.sentAt + granted.ttlMs;
    this.#rearm(0);
  }

  /** Aborts with a RaftKvError when the lease is lost. The code is CLOSED if the client was closed. */
  get signal(): AbortSignal {
    return this.#lost.signal;
  }

  /** The time for which the cluster is guaranteed to keep the lease without another renewal. */
  get remainingMs(): number {
    return this.#isRenewing ? this.msUntilExpiry : 0;
  }

  /** @internal The time until the last renewal runs out, also after a loss. */
  get msUntilExpiry(): number {
    return Math.max(0, this.#expiresAtMs - this.#clock.now());
  }

  /**
   * Revokes the lease and deletes its keys.
   * @throws {RaftKvError} LEASE_NOT_FOUND, and the errors of `put`.
   */
  async revoke(options: RequestOptions = NO_OPTIONS): Promise<void> {
    HOLDER_OPTIONS.check("revoke", options);
    this.stop();
    await this.#keeper.revoke(this.id, options);
  }

  /** Revokes the lease. If that fails, the lease expires after its TTL. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.revoke().catch(() => {});
  }

  /** @internal Revokes the lease under the lock or election `held`, and warns its holder if it was lost before (C23). */
  async release(held: string, options: RequestOptions): Promise<void> {
    const isFirst = !this.#isReleased;
    try {
      await this.#release(options);
    } finally {
      const reason = this.signal.reason as RaftKvError | undefined;
      if (isFirst && reason !== undefined && reason.code !== "CLOSED")
        process.emitWarning(`${held} was lost before its release: ${reason.message}`, {
          code: "RAFTKV_LOCK_LOST",
        });
    }
  }

  /** @internal Revokes the lease under a lock, and returns why the lock may have had another holder, or null (C23). */
  async releaseAndJudge(onFailure?: (error: unknown) => void): Promise<Error | null> {
    const [isFirst, isOverdue] = [!this.#isReleased, this.#clock.now() >= this.#expiresAtMs];
    // If the lease cannot be revoked, it expires.
    const deleted = await this.#release(NO_OPTIONS).catch(onFailure ?? (() => {}));
    const reason = this.signal.reason as RaftKvError | undefined;
    // The lease of a closed client lasts for the rest of its TTL.
    if (reason !== undefined) return reason.code !== "CLOSED" || isOverdue ? reason : null;
    return isFirst && deleted === 0 ? new Error("its key was deleted or overwritten") : null;
  }

  /** Aborts `signal` if the lease was lost. Returns the number of keys that it still had, or null if it was gone. */
  async #release(options: RequestOptions): Promise<number | null> {
    const isFirst = !this.#isReleased;
    this.#isReleased = true;
    const wasSafe = this.remainingMs > 0;
    // Work that blocks the event loop keeps the timer from reporting the loss.
    if (this.#isRenewing && !this[RENEWALS].mayHaveSaved(this.#expiresAtMs, 0)) this.#checkForLoss(true);
    try {
      this.stop();
      return (await this.#keeper.revoke(this.id, options)).deleted;
    } catch (error) {
      const isGone = (error as RaftKvError | null)?.code === "LEASE_NOT_FOUND";
      // A lease that has expired during a slow release has lasted for all of the work.
      if (isFirst && (!wasSafe || (isGone && this.#clock.now() < this.#expiresAtMs))) this.#lost.abort(error);
      if (!isGone) throw error;
      return null;
    }
  }

  /** Stops renewing the lease, so that it expires after its TTL. Nothing is sent to the cluster. */
  stop(): void {
    this.#isRenewing = false;
    this.#clearTimers();
    this.#keeper.forget(this);
  }

  /** @internal Records a successful renewal that was requested at `sentAt` on the `LeaseClock`. */
  renewed(sentAt: number, ttlMs: number): void {
    this[RENEWALS].ended(true);
    this.#failure = null;
    if (!this.#isRenewing) return;
    this.#expiresAtMs = Math.max(this.#expiresAtMs, sentAt + ttlMs);
    this.#rearm(0);
  }

  /** @internal Schedules a retry after a failed renewal. */
  notRenewed(failure: RaftKvError | null = null): void {
    this.#failure = failure;
    this[RENEWALS].ended(false);
    // Retries speed up near the deadline, so that a cluster that recovers at the last moment still gets a renewal.
    if (this.#isRenewing) this.#rearm(Math.max(1, Math.min(this.ttlMs / 10, this.#msUntilLost / 4)));
  }

  /** @internal Resets the timers after a suspend, because they do not count that time (C33). */
  woke(sleptMs: number): void {
    // A lease that was overdue before this suspend gets no more time, or short wakings would keep it for ever.
    if (this.#expiresAtMs - this.#marginMs > this.#clock.now() - sleptMs) this[RENEWALS].beginAsking();
    this.#rearm(0);
  }

  /** @internal */
  lose(reason: RaftKvError): void {
    if (!this.#isRenewing) return;
    this.stop();
    this.#lost.abort(reason);
    // Closing the client is deliberate, so `onLost` is not called.
    if (reason.code !== "CLOSED") callListener(() => this.#onLost?.(reason));
  }

  get #msUntilLost(): number {
    return Math.max(this.#expiresAtMs - this.#marginMs - this.#clock.now(), this[RENEWALS].askingMs);
  }

  /** Sets the timers that renew the lease after a third of the TTL, and report it lost `#marginMs` before expiry. */
  #rearm(pauseMs: number): void {
    const [nowMs, msUntilLost] = [this.#clock.now(), this.#msUntilLost];
    this.#clearTimers();
    this.#lossTimer = timer(msUntilLost, () => this.#checkForLoss(false));
    const renewals = this[RENEWALS];
    if (renewals.isUnanswered) return;
    // The renewal is due when two thirds of the TTL are left, but not before `pauseMs` has passed.
    renewals.dueAtMs = Math.max(nowMs + pauseMs, this.#expiresAtMs - (this.ttlMs * 2) / 3);
    this.#renewalTimer = timer(renewals.dueAtMs - nowMs, () => {
      // The renewal may have been sent ahead of this timer.
      if (!renewals.isUnanswered) this.#keeper.renew(this);
    });
  }

  #checkForLoss(hasReadReplies: boolean): void {
    if (!this.#isRenewing) return;
    if (this.#msUntilLost > 0) {
      // The lease was renewed meanwhile, or the timer fired early, as it does when the delay exceeds TIMER_MS_MAX.
      clearTimeout(this.#lossTimer);
      this.#lossTimer = timer(this.#msUntilLost, () => this.#checkForLoss(false));
      return;
    }
    const renewals = this[RENEWALS];
    const expiresAtMs = this.#expiresAtMs;
    renewals.lateMs = Math.max(renewals.lateMs, -this.#msUntilLost);
    // After a blocked event loop, timers fire before sockets are read, so a renewal's reply may still be unread. The
    // check is therefore repeated after the next read. If that read extends the lease, the program may have blocked
    // again since, so the reply to a later renewal gets the same chance.
    const wasAsking = renewals.askingMs > expiresAtMs - this.#marginMs - this.#clock.now();
    if (!hasReadReplies && (wasAsking || renewals.mayHaveSaved(expiresAtMs, this.#marginMs)))
      return void setImmediate(() => this.#checkForLoss(this.#expiresAtMs === expiresAtMs));
    const quota =
      this.#failure?.code === "QUOTA_EXCEEDED" ? this.#failure : this.#keeper.dispatcher.hedge?.refusal;
    const why = quota ? `; a connection for its renewal was refused: ${quota.message}` : "";
    simulator?.mark("a lease is lost for lack of a renewal");
    const message = `lease ${this.id} was not kept alive within its ${this.ttlMs} ms${why}`;
    this.lose(
      new RaftKvError("LEASE_NOT_FOUND", message + renewals.hint, {
        lease: this.id,
        cause: quota ?? this.#failure ?? undefined,
      }),
    );
  }

  #clearTimers(): void {
    if (this.#renewalTimer !== null) clearTimeout(this.#renewalTimer);
    if (this.#lossTimer !== null) clearTimeout(this.#lossTimer);
    this.#renewalTimer = null;
    this.#lossTimer = null;
  }
}

/** The longest delay that `setTimeout` supports. With a longer delay, the timer would fire at once (J). */
const TIMER_MS_MAX = 2 ** 31 - 1;

function timer(ms: number, onFire: () => void): Timer {
  return setTimeout(onFire, Math.min(Math.max(1, Math.ceil(ms)), TIMER_MS_MAX));
}
