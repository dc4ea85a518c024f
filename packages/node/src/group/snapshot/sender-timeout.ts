/** A connection needs about this long to be made again. */
const TIMEOUT_MS_MIN = 1_000;

/**
 * Returns how long to wait for a sender that may be gone for good. The wait is about as long as the stream has run,
 * because a new stream would cost that much, and so neither choice can lose more than twice the time of the other.
 */
export function senderTimeoutMs({ idleMs, ranMs }: Record<"idleMs" | "ranMs", number>): number {
  return Math.min(idleMs, Math.max(ranMs, TIMEOUT_MS_MIN));
}
