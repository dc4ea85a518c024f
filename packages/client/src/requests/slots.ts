import { willPass } from "../base/passing.js";
import type { RequestOptions } from "../options/options.js";
import { waitWithin } from "./wait-within.js";

/** Limits how many calls of one kind run at once. The others start in the order of their arrival. */
export class Slots {
  readonly #atOnce: number;
  /** Each function lets one waiting call start. The oldest comes first. */
  readonly #waiting = new Set<() => void>();
  #running = 0;

  constructor(atOnce: number) {
    this.#atOnce = atOnce;
  }

  /** Waits for a free slot, and runs `call`. The wait ignores `timeoutMs`, which applies to each request. */
  async run<T>(call: () => Promise<T>, { signal }: RequestOptions): Promise<T> {
    let start = (): void => {};
    let limit = this.#atOnce;
    try {
      if (this.#running < limit) {
        this.#running += 1;
      } else {
        const admitted = new Promise<void>((resolve) => this.#waiting.add((start = resolve)));
        // This wait has no timeout, so `String` only fills the place of the timeout's message.
        await waitWithin(admitted, { signal }, String);
      }
      signal?.throwIfAborted();
      return await call();
    } catch (error) {
      // An outage starts all waiting calls, or each would sit through the timeouts of all the calls before it.
      // A rate does not, because it would refuse most of them.
      if (signal?.aborted !== true && willPass(error) && error.code !== "QUOTA_EXCEEDED") limit = Infinity;
      throw error;
    } finally {
      // A call that was aborted while it waited has never had a slot.
      if (!this.#waiting.delete(start)) this.#running -= 1;
      this.#startWaitingCalls(limit);
    }
  }

  #startWaitingCalls(limit: number): void {
    for (const start of this.#waiting) {
      if (this.#running >= limit) return;
      this.#waiting.delete(start);
      this.#running += 1;
      start();
    }
  }
}
