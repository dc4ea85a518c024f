import { RaftKvError } from "@raftkv/protocol";
import { clearTimeout, setTimeout } from "@raftkv/protocol/timers";
import type { Timer } from "@raftkv/protocol/timers";
import type { Lease } from "../lease.js";
import type { RequestOptions } from "../options/options.js";
import type { RecipeClient } from "../recipes/recipe-client.js";

/** Another copy takes over this long after the worker died. A lease that is lost by mistake costs at most a repeated handler. */
const TTL_SECONDS = 3;
/** A consumer without records gives its lease up, so that it costs the cluster nothing, and its restart waits for nothing. */
const IDLE_MS = 10_000;
const REVOKE_MS = 1_000;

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
  /** The id of this copy's latest lease, even if that is given up; 0 before the first. */
  id = 0;

  constructor(client: RecipeClient, options: RequestOptions) {
    this.#client = client;
    this.#options = options;
  }

  get isHeld(): boolean {
    return this.#lease !== null && this.#lease.remainingMs > 0;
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

  async hold(): Promise<void> {
    if (!this.isHeld) {
      void this.release();
      this.#lease = await this.#client.lease({ ...this.#options, ttlSeconds: TTL_SECONDS });
      this.id = this.#lease.id;
    }
    this.idle();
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
