// A request that meets the cluster's limit on leases or sessions is retried until its deadline, and then names the
// limit. Locks and registrations have no deadline or a shorter one, so they are told here.
import type { RaftKvError } from "@raftkv/protocol";
import { performance } from "@raftkv/base/timers";
import { WARN_EVERY_MS } from "./outage-warning.js";

const warnedAtMs = new WeakMap<object, number>();
const metUnder = new WeakMap<AbortSignal, RaftKvError | null>();

/** Makes the requests with this signal report the limits that they meet. */
export function reportLimitsUnder(signal: AbortSignal): void {
  metUnder.set(signal, null);
}

/** Warns once a minute for each `owner`. `signal` is that of the request. All writes wait for a session. */
export function noteMetLimit(
  owner: object,
  error: RaftKvError,
  signal: AbortSignal | null,
  isForSession: boolean,
): void {
  if (signal !== null && metUnder.has(signal)) metUnder.set(signal, error);
  else if (!isForSession) return;
  const nowMs = performance.now();
  if (nowMs - (warnedAtMs.get(owner) ?? -Infinity) < WARN_EVERY_MS) return;
  warnedAtMs.set(owner, nowMs);
  const who = isForSession ? "a write" : "a lock, an election or a registration";
  process.emitWarning(`${who} keeps trying: ${error.message}`, { code: "RAFTKV_STILL_TRYING" });
}

/** Returns the limit that a request with this signal has met last. An aborted request fails without naming it. */
export function limitMetUnder(signal: AbortSignal): RaftKvError | null {
  return metUnder.get(signal) ?? null;
}
