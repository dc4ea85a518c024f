// A request that meets the cluster's limit on leases or sessions is retried, because room may be freed. But that can
// take a day, so the caller is told at once.
import type { RaftKvError } from "@raftkv/protocol";
import { performance } from "@raftkv/protocol/timers";

const WARN_EVERY_MS = 60_000;

const warnedAtMs = new WeakMap<object, number>();
const metUnder = new WeakMap<AbortSignal, RaftKvError>();

/** Warns once a minute for each `owner`. `signal` is that of the request. */
export function noteMetLimit(owner: object, error: RaftKvError, signal: AbortSignal | null): void {
  if (signal !== null) metUnder.set(signal, error);
  const nowMs = performance.now();
  if (nowMs - (warnedAtMs.get(owner) ?? -Infinity) < WARN_EVERY_MS) return;
  warnedAtMs.set(owner, nowMs);
  process.emitWarning(`a request keeps trying: ${error.message}`, { code: "RAFTKV_STILL_TRYING" });
}

/** Returns the limit that a request with this signal has met last. An aborted request fails without naming it. */
export function limitMetUnder(signal: AbortSignal): RaftKvError | null {
  return metUnder.get(signal) ?? null;
}
