/** A connection needs about this long to be made again. */
const TIMEOUT_MS_MIN = 1_000;

/**
 * Returns how long a snapshot's receiver waits for a silent sender before it starts over with another. It waits about
 * as long as the transfer has run, which is what starting over would cost. Whether or not the sender returns, at most
 * twice the unavoidable time is then lost.
 */
export function senderTimeoutMs({ idleMs, ranMs }: Record<"idleMs" | "ranMs", number>): number {
  return Math.min(idleMs, Math.max(ranMs, TIMEOUT_MS_MIN));
}
