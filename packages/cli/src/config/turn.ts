import { hostname } from "node:os";
import type { Client, Lease, Lock } from "@raftkv/client";
import { isRefusal } from "../export/naming.js";
import { RETRY_MS, pause } from "./follow.js";

/** The mark outlasts its copy by this long, which is twice the longest pause of Kubernetes between two restarts. */
const MARK_TTL_SECONDS = 600;

/**
 * A copy's turn to restart, which is a lock. An outage or a supervisor that kills the failing copy would pass that lock
 * on, and take down the next copy. So a key, the mark, says for longer that some copy is not up.
 */
export class Turn {
  readonly #name: string;
  readonly #say: (line: string) => void;
  #lock: Lock | null = null;
  #doubtfulMark: Lease | null = null;
  #lastProblem: string | null = null;

  constructor(name: string, say: (line: string) => void) {
    this.#name = name;
    this.#say = say;
  }

  /** Waits until it is this copy's turn and no other copy is failing, and sets the mark. Returns false if `signal` aborts. */
  async take(client: Client, signal: AbortSignal): Promise<boolean> {
    while (!signal.aborted) {
      try {
        await this.#dropDoubtfulMark();
        this.#lock = await client.lock(this.#name, { signal });
        for (let looks = 0; (await client.get(this.#mark, { signal })) !== null; looks += 1) {
          if (looks === 0)
            this.#say(`another copy has failed; waiting until it stays up, or the key ${this.#mark} is gone`);
          await pause(RETRY_MS, signal);
        }
        if (!this.#lock.signal.aborted && !signal.aborted) {
          // The mark comes before the restart, because bad settings may kill this process along with the program.
          await this.mark(client);
          this.#lastProblem = null;
          return true;
        }
      } catch (error) {
        if (!signal.aborted) this.#warn(error);
      }
      await this.pass();
      await pause(RETRY_MS, signal);
    }
    await this.#dropDoubtfulMark().catch(() => undefined);
    return false;
  }

  /** Keeps the other copies waiting. The mark has a lease, because that outlasts an outage and a time to live does not. */
  async mark(client: Client): Promise<void> {
    if ((await this.renewMark(client)) !== null) return;
    const lease = await client.lease({ ttlSeconds: MARK_TTL_SECONDS });
    lease.stop();
    this.#doubtfulMark = lease;
    await client.put(this.#mark, hostname(), { lease });
    this.#doubtfulMark = null;
  }

  /** A put that has failed may still have set the mark, which nobody would then clear. */
  async #dropDoubtfulMark(): Promise<void> {
    await this.#doubtfulMark?.revoke().catch((error: unknown) => {
      if (isRefusal(error) && (error.retryable || !error.outcomeKnown)) throw error;
    });
    this.#doubtfulMark = null;
  }

  /** Returns the lease of the mark that it has renewed, or null. */
  renewMark(client: Client): Promise<number | null> {
    const renew = async (): Promise<number | null> => {
      const mark = await client.get(this.#mark);
      if (mark !== null) (await client.attachLease(mark.lease)).stop();
      return mark?.lease ?? null;
    };
    return renew().catch((error: unknown) => {
      // A first start finds out here that it will never get a turn.
      if (isRefusal(error) && error.code === "PERMISSION_DENIED") this.#warn(error);
      return null;
    });
  }

  /** A mark that cannot be cleared expires. */
  async clearMark(client: Client): Promise<void> {
    const clear = async (): Promise<void> => {
      const mark = await client.get(this.#mark);
      if (mark !== null) await (mark.lease === 0 ? client.delete(mark.key) : client.revokeLease(mark.lease));
    };
    await clear().catch(() => undefined);
  }

  /** A lock that cannot be released expires. */
  async pass(): Promise<void> {
    await this.#lock?.release().catch(() => undefined);
    this.#lock = null;
  }

  #warn(error: unknown): void {
    const isDenied = isRefusal(error) && error.code === "PERMISSION_DENIED";
    const problem = isDenied
      ? `the user needs readwrite on the prefix ${this.#name}/`
      : (error as Error).message;
    if (problem !== this.#lastProblem)
      this.#say(`warning: no new settings apply until the lock can be taken: ${problem}`);
    this.#lastProblem = problem;
  }

  get #mark(): string {
    return `${this.#name}/restarting`;
  }
}
