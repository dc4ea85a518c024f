import type { Client, Lock } from "@raftkv/client";
import { RETRY_MS, pause } from "./follow.js";

/** A failure outlasts an outage or the end of its copy by this long. */
const FAILURE_TTL_SECONDS = 300;

/** A set of settings, which has the same `digest` in every copy. */
export interface Candidate {
  readonly client: Client;
  readonly digest: string;
}

/**
 * A copy's turn to restart, which is a lock. An outage or a supervisor that kills the failing copy would pass that lock
 * on, and take down the next copy. So a copy that fails also holds a slower lock that is named after the settings.
 */
export class Turn {
  readonly #name: string;
  readonly #say: (line: string) => void;
  #lock: Lock | null = null;
  #failure: Lock | null = null;

  constructor(name: string, say: (line: string) => void) {
    this.#name = name;
    this.#say = say;
  }

  /** Waits until it is this copy's turn and no copy fails with these settings. Returns false if `signal` aborts. */
  async take(candidate: Candidate, signal: AbortSignal): Promise<boolean> {
    const { client } = candidate;
    const failure = this.#failureName(candidate);
    for (let lastProblem = ""; !signal.aborted;) {
      try {
        this.#lock = await client.lock(this.#name, { signal });
        const free = await client.lock(failure, { signal, wait: false });
        if (free === null)
          this.#say(`another copy has failed with these settings; waiting for the lock ${failure}`);
        await release(free ?? (await client.lock(failure, { signal })));
        if (!this.#lock.signal.aborted && !signal.aborted) return true;
      } catch (error) {
        const { message } = error as Error;
        if (!signal.aborted && message !== lastProblem)
          this.#say(`warning: the old settings stay until the lock can be taken: ${message}`);
        lastProblem = message;
      }
      await this.pass();
      await pause(RETRY_MS, signal);
    }
    return false;
  }

  /** Keeps the other copies from these settings. A mark that cannot be set now is set after the next failure. */
  async markFailed(candidate: Candidate): Promise<void> {
    const name = this.#failureName(candidate);
    if (this.#failure?.name === name && !this.#failure.signal.aborted) return;
    await this.clearFailure();
    this.#failure = await candidate.client
      .lock(name, { wait: false, ttlSeconds: FAILURE_TTL_SECONDS })
      .catch(() => null);
  }

  async clearFailure(): Promise<void> {
    await release(this.#failure);
    this.#failure = null;
  }

  async pass(): Promise<void> {
    await release(this.#lock);
    this.#lock = null;
  }

  #failureName({ digest }: Candidate): string {
    return `${this.#name}/failed/${digest}`;
  }
}

/** A lock that cannot be released expires. */
async function release(lock: Lock | null): Promise<void> {
  await lock?.release().catch(() => undefined);
}
