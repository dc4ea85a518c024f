import { waitWithin } from "../requests/wait-within.js";
import type { RequestOptions } from "../options/options.js";
import { isOutage } from "./failures.js";

const AT_ONCE = 64;

/**
 * Limits how many `queue.schedule()` calls of a client run at once. Handling thousands of replies in one turn would
 * block the event loop (C19).
 */
export class Declarations {
  readonly #waiting = new Set<() => void>();
  #running = 0;

  /** Waits for a free slot, and runs `declare`. The wait ignores `timeoutMs`, which applies to each request. */
  async run<T>(declare: () => Promise<T>, { signal }: RequestOptions): Promise<T> {
    let admit = (): void => {};
    const admitted = new Promise<void>((resolve) => this.#waiting.add((admit = resolve)));
    let limit = AT_ONCE;
    this.#admit(limit);
    try {
      await waitWithin(admitted, signal === undefined ? {} : { signal }, String);
      return await declare();
    } catch (error) {
      // In an outage all waiters are admitted. Otherwise each group would wait for the timeouts of all groups before
      // it.
      if (isOutage(error)) limit = Infinity;
      throw error;
    } finally {
      if (!this.#waiting.delete(admit)) this.#running -= 1;
      this.#admit(limit);
    }
  }

  #admit(limit: number): void {
    for (const admit of this.#waiting) {
      if (this.#running >= limit) return;
      this.#waiting.delete(admit);
      this.#running += 1;
      admit();
    }
  }
}
