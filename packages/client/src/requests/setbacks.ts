import type { RaftKvError } from "@raftkv/protocol";
import { performance } from "@raftkv/protocol/timers";

/** An election of a new leader takes less than this, and is no reason for a warning. */
export const QUIET_MS = 5_000;
const WARN_EVERY_MS = 60_000;

type Loop = "a consumer" | "a follower of a stream" | "a watch" | "a lock or an election";

/** An outage hits a thousand watches at once, so the loops of one kind and one owner share their warnings. */
const warnedAtMs = new WeakMap<object, Partial<Record<Loop, number>>>();

/** Keeps a loop without a deadline from failing in silence: once it has failed for a while, the process gets a warning. */
export class Setbacks {
  readonly #owner: object;
  readonly #loop: Loop;
  /** When the first of the present failures came; null while the loop makes progress. */
  #sinceMs: number | null = null;

  /** @param owner is the client, or a part of it. */
  constructor(owner: object, loop: Loop) {
    this.#owner = owner;
    this.#loop = loop;
  }

  failed({ code, message }: RaftKvError): void {
    const nowMs = performance.now();
    const forMs = nowMs - (this.#sinceMs ??= nowMs);
    const warned = warnedAtMs.get(this.#owner) ?? {};
    if (forMs < QUIET_MS || nowMs - (warned[this.#loop] ?? -Infinity) < WARN_EVERY_MS) return;
    warnedAtMs.set(this.#owner, { ...warned, [this.#loop]: nowMs });
    const text = `${this.#loop} has failed for ${Math.round(forMs / 1000)} s, and keeps trying: ${code}: ${message}`;
    process.emitWarning(text, { code: "RAFTKV_STILL_TRYING" });
  }

  passed(): void {
    this.#sinceMs = null;
  }
}
