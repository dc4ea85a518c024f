import { delay, performance } from "@raftkv/base/timers";
import type { BackupError } from "../errors.js";
import type { Listed, Listing, Location } from "./location.js";

/** A request is repeated for this long. A location that has never answered may be mistyped, and gets less time. */
const RETRY_MS = 60_000;
const FIRST_RETRY_MS = 3_000;
const STEP_MS = 50;
const STEPS_MAX = 100;

/**
 * Wraps a backup location, and retries reads and listings that fail with BACKUP_UNAVAILABLE. A restore makes thousands
 * of them, so some are bound to fail (B17). Writes and deletions are not retried.
 */
export class RetryingLocation implements Location {
  readonly url: string;
  readonly isOrdered: boolean;
  readonly #inner: Location;
  #listingRetryMs = FIRST_RETRY_MS;
  #isClosed = false;

  constructor(inner: Location) {
    this.url = inner.url;
    this.isOrdered = inner.isOrdered;
    this.#inner = inner;
  }

  put(name: string, bytes: Buffer): Promise<void> {
    return this.#inner.put(name, bytes);
  }

  async get(name: string): Promise<Buffer | null> {
    const backOff = this.#newBackoff(RETRY_MS);
    for (;;) {
      const bytes = await this.#inner.get(name).catch(backOff);
      // Null is an answer: the object does not exist. Undefined comes from `backOff`, and means "try again".
      if (bytes !== undefined) return bytes;
    }
  }

  async *pages(folder: string, listing: Listing = {}): AsyncGenerator<readonly Listed[], void, void> {
    let { after = "" } = listing;
    let backOff = this.#newBackoff(this.#listingRetryMs);
    for (;;) {
      try {
        for await (const page of this.#inner.pages(folder, { ...listing, after })) {
          this.#listingRetryMs = RETRY_MS;
          const last = page.at(-1);
          // An ordered listing can resume after its last name, so each page resets the backoff. Others start over.
          if (this.isOrdered && last !== undefined) {
            after = last.name;
            backOff = this.#newBackoff(RETRY_MS);
          }
          yield page;
        }
        return;
      } catch (error) {
        await backOff(error);
      }
    }
  }

  remove(names: readonly string[]): Promise<void> {
    return this.#inner.remove(names);
  }

  close(): void {
    this.#isClosed = true;
    this.#inner.close();
  }

  /** Returns a function that waits twice as long at each call, or throws its error if no attempt may follow. */
  #newBackoff(retryMs: number): (error: unknown) => Promise<undefined> {
    let untilMs: number | undefined;
    let steps = 1;
    return async (error) => {
      untilMs ??= performance.now() + retryMs;
      if ((error as BackupError).code !== "BACKUP_UNAVAILABLE" || performance.now() >= untilMs) throw error;
      // The wait has short steps, so that it does not keep a finished process alive.
      for (let step = 0; step < steps && !this.#isClosed; step += 1) await delay(STEP_MS);
      if (this.#isClosed) throw error;
      steps = Math.min(2 * steps, STEPS_MAX);
    };
  }
}
