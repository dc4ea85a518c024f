import { waitWithin } from "../requests/wait-within.js";
import type { RequestOptions } from "../options/options.js";
import { isOutage } from "./failures.js";

const AT_ONCE = 64;

/**
 * Limits how many `queue.schedule()` calls of a client run at once. Handling thousands of replies in one turn would
 * block the event loop (C19).
 */
export class Declarations {
  /** Each function lets one waiting call start. The oldest comes first. */
  readonly #waiting = new Set<() => void>();
  #running = 0;

  /** Waits for a free slot, and runs `declare`. The wait ignores `timeoutMs`, which applies to each request. */
  async run<T>(declare: () => Promise<T>, { signal }: RequestOptions): Promise<T> {
    let start = (): void => {};
    const admitted = new Promise<void>((resolve) => this.#waiting.add((start = resolve)));
    let limit = AT_ONCE;
    this.#startWaitingCalls(limit);
    try {
      // This wait has no timeout, so `String` only fills the place of the timeout's message.
      await waitWithin(admitted, signal === undefined ? {} : { signal }, String);
      return await declare();
    } catch (error) {
      // An outage starts all waiting calls, or each would sit through the timeouts of all the calls before it.
      if (isOutage(error)) limit = Infinity;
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
