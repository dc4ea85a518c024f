import { waitWithin } from "../requests/wait-within.js";
import type { RequestOptions } from "../options/options.js";
import { isOutage } from "./failures.js";

const AT_ONCE = 64;

/** Lets a client declare only some schedules at once, because thousands of replies would block one turn (C19). */
export class Declarations {
  readonly #waiting = new Set<() => void>();
  #running = 0;

  /** The wait has no timeout, because that limits each request. */
  async run<T>(declare: () => Promise<T>, { signal }: RequestOptions): Promise<T> {
    let admit = (): void => {};
    const admitted = new Promise<void>((resolve) => this.#waiting.add((admit = resolve)));
    let limit = AT_ONCE;
    this.#admit(limit);
    try {
      await waitWithin(admitted, signal === undefined ? {} : { signal }, String);
      return await declare();
    } catch (error) {
      // In an outage, each group would otherwise wait for the timeouts of all before it.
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
