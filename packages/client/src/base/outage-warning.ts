import type { RaftKvError } from "@raftkv/protocol";
import { performance } from "@raftkv/base/timers";

/** Outages shorter than this, such as a leader election, cause no warning. */
export const QUIET_MS = 5_000;
export const WARN_EVERY_MS = 60_000;

type Loop =
  | "a consumer"
  | "a follower of a stream"
  | "a watch"
  | "a lock or an election"
  | "a registration"
  | "a request";

/** The time of the last warning for each owner and kind of loop. 100 failing watches thus cause only one warning. */
const warnedAtMs = new WeakMap<object, Partial<Record<Loop, number>>>();

/** Emits a process warning when a retry loop without a deadline has been failing for a while. */
export class OutageWarning {
  readonly #owner: object;
  readonly #loop: Loop;
  /** The time at which the current run of failures started, or null while the loop makes progress. */
  #sinceMs: number | null;

  constructor(owner: object, loop: Loop, sinceMs: number | null = null) {
    this.#sinceMs = sinceMs;
    this.#owner = owner;
    this.#loop = loop;
  }

  failed({ code, message }: RaftKvError): void {
    this.warn((seconds) => `has failed for ${seconds} s, and keeps trying: ${code}: ${message}`);
  }

  warn(predicate: (seconds: number) => string): void {
    const nowMs = performance.now();
    const forMs = nowMs - (this.#sinceMs ??= nowMs);
    const warned = warnedAtMs.get(this.#owner) ?? {};
    if (forMs < QUIET_MS || nowMs - (warned[this.#loop] ?? -Infinity) < WARN_EVERY_MS) return;
    warnedAtMs.set(this.#owner, { ...warned, [this.#loop]: nowMs });
    const text = `${this.#loop} ${predicate(Math.round(forMs / 1000))}`;
    process.emitWarning(text, { code: "RAFTKV_STILL_TRYING" });
  }

  passed(): void {
    this.#sinceMs = null;
  }
}
