import { isStoreGone } from "./store-gone.js";

/** Runs one store read at a time in the background, for a task that is polled and must not block. */
export class BackgroundScan {
  #isRunning = false;
  #failure: { readonly error: unknown } | null = null;

  /** Rethrows the error of a failed read, unless the read failed because the store became unavailable. */
  get isRunning(): boolean {
    if (this.#failure !== null) throw this.#failure.error;
    return this.#isRunning;
  }

  start(scan: () => Promise<void>): void {
    this.#isRunning = true;
    void scan()
      .catch((error: unknown) => {
        if (!isStoreGone(error)) this.#failure = { error };
      })
      .finally(() => (this.#isRunning = false));
  }
}
