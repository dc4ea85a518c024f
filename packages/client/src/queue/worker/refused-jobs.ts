import { performance } from "@raftkv/protocol/timers";
import { backoffMs } from "../../base/backoff.js";

const RETRY_MS = { first: 1_000, last: 30_000 };

/**
 * The jobs whose step a quota has refused, by the names of their entries. The worker passes them over, because the jobs
 * behind them may free the room. It tries one again after each pause, and two for each that has ended, so that few
 * handlers run in vain. Only the worker remembers this, since a stored mark would itself take room under the quota.
 */
export class RefusedJobs {
  /** The jobs that are passed over, in the order of their refusals. */
  readonly #passedOver = new Set<string>();
  readonly #onTrial = new Set<string>();
  readonly #offer: (name: string) => void;
  #pauses = 0;
  #retryAtMs = Infinity;

  /** @param offer is called with a job that is no longer passed over. */
  constructor(offer: (name: string) => void) {
    this.#offer = offer;
  }

  has(name: string): boolean {
    return this.#passedOver.has(name);
  }

  add(name: string): void {
    this.#onTrial.delete(name);
    this.#passedOver.add(name);
    if (this.#retryAtMs === Infinity) this.#pause();
  }

  /** Notes that an entry was deleted, by any worker. */
  ended(name: string): void {
    if (!this.#passedOver.delete(name) && !this.#onTrial.delete(name)) return;
    this.#pauses = 0;
    this.#pause();
    this.#tryNext();
    this.#tryNext();
  }

  /** Offers a job if the pause is over. Returns the time until the next call is due, which may be Infinity. */
  retryIfDue(): number {
    if (performance.now() >= this.#retryAtMs) {
      this.#tryNext();
      this.#pause();
    }
    return this.#retryAtMs - performance.now();
  }

  #pause(): void {
    const isNeeded = this.#passedOver.size > 0;
    this.#retryAtMs = isNeeded ? performance.now() + backoffMs(this.#pauses++, RETRY_MS) : Infinity;
  }

  #tryNext(): void {
    const [name] = this.#passedOver;
    if (name === undefined) return;
    this.#passedOver.delete(name);
    this.#onTrial.add(name);
    this.#offer(name);
  }
}
