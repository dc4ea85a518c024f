import { RaftKvError } from "@raftkv/protocol";
import { clearTimeout, performance, setTimeout } from "@raftkv/base/timers";
import type { Timer } from "@raftkv/base/timers";
import { RENEWALS } from "../base/renewals.js";
import type { Lease } from "../model/lease.js";
import type { RequestOptions } from "../options/options.js";
import type { RecipeClient } from "../recipes/recipe-client.js";
import { willPass } from "../base/passing.js";

/**
 * The TTL of the lease. A standby copy of the consumer takes over this long after the active copy dies. A short TTL is
 * safe, because a premature takeover only makes the handler run twice.
 */
const TTL_SECONDS = 3;
/** An idle consumer releases its lease after this time, which stops the keep-alives and speeds up a restart. */
const IDLE_MS = 10_000;
const PACE_MS = 20;
const REVOKE_MS = 1_000;
/** The timeout of a lease grant. It is short because a slow grant delays the records and uses up the lease's TTL. */
const GRANT_MS = 1_500;
/** After a failed grant, a copy works without a lease for this long before it asks again. */
const LEASELESS_MS = 30_000;
/** A grant that fails with one of these codes was only delayed, for example by an election. It is retried once. */
const DELAY_CODES = new Set(["LEASE_NOT_FOUND", "OUTCOME_UNKNOWN", "TIMEOUT", "UNAVAILABLE"]);

/**
 * Several copies of a consumer may run at once, and the active copy holds this lease so that the others stand by. The
 * lease id is stored with the consumer's position in the stream, so the lease needs no extra key or permission. The
 * lease only avoids duplicate work. The stored position alone ensures that each record takes effect once (C12).
 */
export class Claim {
  readonly #client: RecipeClient;
  readonly #options: RequestOptions;
  /** Null before `hold`, after `release`, and after a failed grant. */
  #lease: Lease | null = null;
  #releaseTimer: Timer | null = null;
  #lastRevocation: Promise<void> = Promise.resolve();
  /** After a failed grant, this copy may work without a lease until this time. */
  #leaselessUntilMs = 0;
  #nextYieldMs = 0;
  #hasWarned = false;
  /** The id of this copy's latest lease, even after its release. It is 0 if no lease was granted. */
  id = 0;

  constructor(client: RecipeClient, options: RequestOptions) {
    this.#client = client;
    this.#options = options;
  }

  /** Whether this copy has a live lease, or is allowed to work without one after a failed grant. */
  get mayWork(): boolean {
    return this.#lease === null ? performance.now() < this.#leaselessUntilMs : this.#lease.remainingMs > 0;
  }

  /** Returns whether `worker`, the lease id stored with the position, is a live lease of another copy. */
  async isHeldByOther(worker: number): Promise<boolean> {
    if (worker === 0 || worker === this.id) return false;
    try {
      await this.#client.leaseStatus(worker, this.#options);
      return true;
    } catch (error) {
      if (error instanceof RaftKvError && !willPass(error)) return false;
      throw error;
    }
  }

  /** Acquires a lease if possible. If the cluster grants none, the consumer continues without one. */
  async hold(): Promise<void> {
    if (!this.mayWork) {
      void this.release();
      this.#lease = await this.#grant()
        .catch((error: unknown) => {
          if (error instanceof RaftKvError && DELAY_CODES.has(error.code)) return this.#grant();
          throw error;
        })
        .catch((error: unknown) => this.#continueWithoutLease(error));
      this.id = this.#lease?.id ?? 0;
    }
    this.idle();
  }

  #grant(): Promise<Lease> {
    return this.#client.lease({ ...this.#options, timeoutMs: GRANT_MS, ttlSeconds: TTL_SECONDS });
  }

  #continueWithoutLease(error: unknown): null {
    this.#options.signal?.throwIfAborted();
    if (!(error instanceof RaftKvError) || error.code === "CLOSED") throw error;
    this.#leaselessUntilMs = performance.now() + LEASELESS_MS;
    if (this.#hasWarned) return null;
    this.#hasWarned = true;
    const message = `a consumer could not get a lease, so its other copies may repeat its work: ${error.code}: ${error.message}`;
    process.emitWarning(message, { code: "RAFTKV_NO_LEASE" });
    return null;
  }

  /** Yields to the event loop at most every `PACE_MS`, so that a long batch does not delay lease renewals. */
  async pace(): Promise<void> {
    if (performance.now() < this.#nextYieldMs) return;
    await this.#lease?.[RENEWALS].pace();
    this.#nextYieldMs = performance.now() + PACE_MS;
  }

  /** Restarts the countdown after which an idle consumer releases its lease. */
  idle(): void {
    this.releaseAfter(IDLE_MS, () => {});
  }

  /** Schedules the lease's release, in place of any release that was scheduled before. */
  releaseAfter(ms: number, onRelease: () => void): void {
    clearTimeout(this.#releaseTimer);
    this.#releaseTimer = setTimeout(() => {
      void this.release();
      onRelease();
    }, ms);
  }

  /** Never rejects, because a lease that cannot be revoked expires anyway. */
  release(): Promise<void> {
    clearTimeout(this.#releaseTimer);
    if (this.#lease !== null)
      this.#lastRevocation = this.#lease.revoke({ timeoutMs: REVOKE_MS }).catch(() => {});
    this.#lease = null;
    return this.#lastRevocation;
  }
}
