import type { ErrorReply } from "@raftkv/protocol";

/** Caps the delay that a node may request, because that value is untrusted and ends up in a timer (C6, J). */
const WAIT_MS_MAX = 10_000;

/**
 * Returns an exponential backoff in milliseconds, from `first` up to `last`. Half of it is random, so that clients that
 * lost the same node do not all retry at once.
 */
export function backoffMs(tries: number, range: { readonly first: number; readonly last: number }): number {
  const full = Math.min(range.last, range.first * 2 ** Math.min(tries, 20));
  return Math.ceil(full / 2 + (Math.random() * full) / 2);
}

/** Returns the delay that the node requested plus up to 100% jitter, or null if it requested none. */
export function wantedWaitMs(reply: Pick<ErrorReply, "retryAfterMs">): number | null {
  if (reply.retryAfterMs === null) return null;
  return Math.min(reply.retryAfterMs, WAIT_MS_MAX) * (1 + Math.random());
}
