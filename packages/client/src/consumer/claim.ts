import { RaftKvError } from "@raftkv/protocol";
import { clearTimeout, performance, setTimeout } from "@raftkv/protocol/timers";
import type { Timer } from "@raftkv/protocol/timers";
import type { Lease } from "../lease.js";
import type { RequestOptions } from "../options/options.js";
import type { RecipeClient } from "../recipes/recipe-client.js";

/** Another copy takes over this long after the worker died. A lease that is lost by mistake costs at most a repeated handler. */
const TTL_SECONDS = 3;
/** A consumer without records gives its lease up, so that it costs the cluster nothing, and its restart waits for nothing. */
const IDLE_MS = 10_000;
const REVOKE_MS = 1_000;
/** Records wait while a lease is asked for, and one that comes later has lost half of its time. */
const GRANT_MS = 1_500;
/** A copy that got no lease works without one for this long before it asks again. */
const UNCLAIMED_MS = 30_000;
/** These say that a grant was late, as in an election, so it is tried once more. */
const LATE = new Set(["LEASE_NOT_FOUND", "OUTCOME_UNKNOWN", "TIMEOUT", "UNAVAILABLE"]);

/**
 * The lease by which one copy of a consumer tells the others that it works. Its id stands in the position, so that a consumer
 * needs no other key and no further permission. It only saves work: the position makes each record count once (C12).
 */
export class Claim {
  readonly #client: RecipeClient;
  readonly #options: RequestOptions;
  #lease: Lease | null = null;
  #timer: Timer | null = null;
  #revoked: Promise<void> = Promise.resolve();
  #unclaimedUntilMs = 0;
  #hasWarned = false;
  /** The id of this copy's latest lease, even if that is given up; 0 before the first, and while it works without one. */
  id = 0;

  constructor(client: RecipeClient, options: RequestOptions) {
    this.#client = client;
    this.#options = options;
  }

  /** Whether this copy has its lease, or goes without one for now. */
  get mayWork(): boolean {
    return this.#lease === null ? performance.now() < this.#unclaimedUntilMs : this.#lease.remainingMs > 0;
  }

  /** Whether `worker` is the lease of another copy, and alive. */
  async isOfAnother(worker: number): Promise<boolean> {
    if (worker === 0 || worker === this.id) return false;
    try {
      await this.#client.leaseStatus(worker, this.#options);
      return true;
    } catch (error) {
      if (error instanceof RaftKvError && !error.retryable) return false;
      throw error;
    }
  }

  /** Takes a lease if the cluster gives one. A consumer does not depend on it. */
  async hold(): Promise<void> {
    if (!this.mayWork) {
      void this.release();
      this.#lease = await this.#grant()
        .catch((error: unknown) => {
          if (error instanceof RaftKvError && LATE.has(error.code)) return this.#grant();
          throw error;
        })
        .catch((error: unknown) => this.#goWithout(error));
      this.id = this.#lease?.id ?? 0;
    }
    this.idle();
  }

  #grant(): Promise<Lease> {
    return this.#client.lease({ ...this.#options, timeoutMs: GRANT_MS, ttlSeconds: TTL_SECONDS });
  }

  #goWithout(error: unknown): null {
    this.#options.signal?.throwIfAborted();
    if (!(error instanceof RaftKvError) || error.code === "CLOSED") throw error;
    this.#unclaimedUntilMs = performance.now() + UNCLAIMED_MS;
    if (this.#hasWarned) return null;
    this.#hasWarned = true;
    const message = `a consumer works without a lease, so its other copies do not stand by: ${error.code}: ${error.message}`;
    process.emitWarning(message, { code: "RAFTKV_NO_LEASE" });
    return null;
  }

  idle(): void {
    this.releaseAfter(IDLE_MS, () => {});
  }

  /** Replaces the time at which the lease is given up. */
  releaseAfter(ms: number, onRelease: () => void): void {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => {
      void this.release();
      onRelease();
    }, ms);
  }

  /** It never fails: a lease that could not be revoked expires. */
  release(): Promise<void> {
    clearTimeout(this.#timer);
    if (this.#lease !== null) this.#revoked = this.#lease.revoke({ timeoutMs: REVOKE_MS }).catch(() => {});
    this.#lease = null;
    return this.#revoked;
  }
}
