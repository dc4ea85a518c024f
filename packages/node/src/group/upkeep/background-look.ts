import { isStoreGone } from "./store-gone.js";

/** One read of the store at a time, for a duty that is asked again and again and must not wait. */
export class BackgroundLook {
  #isRunning = false;
  #failure: { readonly error: unknown } | null = null;

  /** It throws what the last read failed with, unless the store was gone. */
  get isRunning(): boolean {
    if (this.#failure !== null) throw this.#failure.error;
    return this.#isRunning;
  }

  start(look: () => Promise<void>): void {
    this.#isRunning = true;
    void look()
      .catch((error: unknown) => {
        if (!isStoreGone(error)) this.#failure = { error };
      })
      .finally(() => (this.#isRunning = false));
  }
}
