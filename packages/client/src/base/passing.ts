// Decides what a long-lived call waits out, and for how long it pauses meanwhile (C28).
import { RaftKvError } from "@raftkv/protocol";
import type { ErrorCode } from "@raftkv/protocol";
import { delay } from "@raftkv/base/timers";
import { backoffMs, wantedWaitMs } from "./backoff.js";

/**
 * - An "outage" passes by itself. A long-lived call sends only requests that are safe to repeat.
 * - A "quota" or a "login" passes if the error has a `retryAfterMs`.
 * - A "stale" error concerns one lease or revision, so it passes only for a call that takes a new one.
 */
type Kind = "outage" | "quota" | "login" | "stale" | "final";

// prettier-ignore
const KIND_OF_ERROR: Readonly<Record<ErrorCode, Kind>> = {
  NOT_LEADER: "outage", UNAVAILABLE: "outage", OVERLOADED: "outage", OUTCOME_UNKNOWN: "outage", TIMEOUT: "outage",
  NO_SPACE: "outage", SESSION_EXPIRED: "outage", OUT_OF_ORDER: "outage",
  QUOTA_EXCEEDED: "quota", LOGIN_FAILED: "login",
  LEASE_NOT_FOUND: "stale", COMPACTED: "stale", FUTURE_REVISION: "stale",
  TOO_LARGE: "final", INVALID_ARGUMENT: "final", INVALID_VALUE: "final", PROTOCOL: "final", CLOSED: "final",
  UNSUPPORTED_VERSION: "final", NOT_UPGRADED: "final", WRONG_CLUSTER: "final", MIXED_CLUSTERS: "final",
  TLS_FAILED: "final", CATALOG_VERSION_CONFLICT: "final", WRONG_ROUTE: "final", UNKNOWN_GROUP: "final",
  MEMBER_NOT_FOUND: "final", MEMBER_EXISTS: "final", MEMBER_LAGS: "final", QUORUM_AT_RISK: "final",
  TRANSFER_FAILED: "final", LEASES_REFUSED: "final", PREDECESSOR_FAILED: "final", APPEND_CONDITION: "final",
  STREAM_NOT_FOUND: "final", STREAM_EXISTS: "final", STREAM_DELETING: "final", STREAM_TRIMMED: "final",
  NOT_A_NUMBER: "final", COUNTER_OVERFLOW: "final", LEASE_EXISTS: "final", KEY_NOT_FOUND: "final",
  RESERVED_KEY: "final", UNDO_CONFLICT: "final", UNAUTHENTICATED: "final", PERMISSION_DENIED: "final",
  USER_NOT_FOUND: "final", USER_EXISTS: "final", ROLE_NOT_FOUND: "final", ROLE_EXISTS: "final",
  NOT_GRANTED: "final", ROOT_NEEDED: "final", PEERS_NOT_SECURED: "final", LOCK_LOST: "final",
};

const BACKOFF_MS = { first: 10, last: 500 };
/** A registration also repeats a request that only an operator can make succeed. */
const REFUSED_MS = { first: 10, last: 5_000 };

/** The signals of long-lived calls. The requests under them are repeated anyway, so none needs a login of its own. */
export const longLivedSignals = new WeakSet<AbortSignal>();

const patientTwins = new WeakMap<AbortSignal, AbortSignal>();

/**
 * Returns the signal for the requests of a long-lived call. Once sent, they outlast their timeout, because a repetition
 * would only queue behind the abandoned copy or its reply. It is a twin, since a program may share `signal`.
 */
export function patiently(signal: AbortSignal): AbortSignal {
  // `AbortSignal.any` cannot follow a polyfill's signal.
  if (!(signal instanceof AbortSignal)) return signal;
  const twin = patientTwins.get(signal) ?? AbortSignal.any([signal]);
  patientTwins.set(signal, twin).set(twin, twin);
  longLivedSignals.add(twin);
  return twin;
}

export function isPatient(signal: AbortSignal | null): boolean {
  return signal !== null && patientTwins.get(signal) === signal;
}

/** Returns whether a long-lived call should wait and try again. @param also kinds that this call always outlasts. */
export function willPass(error: unknown, ...also: readonly ("stale" | "quota")[]): error is RaftKvError {
  if (!(error instanceof RaftKvError)) return false;
  const kind = KIND_OF_ERROR[error.code];
  if (error.retryable || kind === "outage" || also.some((one) => one === kind)) return true;
  return (kind === "quota" || kind === "login") && error.retryAfterMs !== null;
}

/**
 * Sleeps before the retry after `error`, and throws if the signal aborts. A request has already waited as long as an
 * outage's error asks. The timer keeps the process alive only with a signal.
 */
export async function pause(tries: number, signal: AbortSignal | null, error?: RaftKvError): Promise<void> {
  if (signal !== null) longLivedSignals.add(signal);
  const wantedMs = error?.retryable === false ? wantedWaitMs(error) : null;
  const range = error === undefined || willPass(error, "stale") ? BACKOFF_MS : REFUSED_MS;
  const options = signal === null ? { ref: false } : { signal };
  await delay(wantedMs ?? backoffMs(tries, range), options).catch(() => signal?.throwIfAborted());
}
