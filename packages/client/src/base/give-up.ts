import { clearImmediate, clearInterval, setImmediate, setInterval } from "@raftkv/base/timers";
import type { Immediate } from "@raftkv/base/timers";

/** A lookup, TLS, the upgrade, the hello and a login take fewer turns of the event loop than this. */
export const HANDSHAKE_TURNS = 16;

/**
 * Calls `giveUp` after `ms`, but not before the event loop has read its sockets `turns` times. A program that blocks
 * the loop thus gets the answers that have arrived. Returns a function that cancels the call.
 */
export function giveUpAfter(ms: number, giveUp: () => void, turns = 1): () => void {
  let lastRead: Immediate | undefined;
  const stepMs = Math.ceil(ms / turns);
  const timer = setInterval(() => {
    if (--turns > 0) return;
    clearInterval(timer);
    lastRead = setImmediate(giveUp);
  }, stepMs);
  return () => {
    clearInterval(timer);
    clearImmediate(lastRead);
  };
}
