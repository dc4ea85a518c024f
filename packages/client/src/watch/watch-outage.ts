import type { RaftKvError } from "@raftkv/protocol";
import { clearInterval, setInterval } from "@raftkv/protocol/timers";
import { callListener } from "./listener.js";

/** Whom a program has told when its watch is cut off, and when not any more. */
export interface OutageListener {
  readonly onDisconnected: ((reason: RaftKvError) => void) | null;
  readonly onConnected: (() => void) | null;
}

/** How often it is looked whether a watch is served. */
const LOOK_MS = 100;

/**
 * Tells when a watch was not served for `limitMs`, and when it is again. One that changes its node in time is no news. Looks are counted and not the time between
 * them: a process that stood still was not cut off for so long. Returns what ends it.
 */
export function listenForOutages(
  { onConnected, onDisconnected }: OutageListener,
  isServed: () => boolean,
  limitMs: number,
  reason: () => RaftKvError,
): () => void {
  if (onConnected === null && onDisconnected === null) return () => {};
  const limit = Math.ceil(limitMs / LOOK_MS);
  /** Looks in a row at which nobody served it. */
  let missed = 0;
  const timer = setInterval(() => {
    if (!isServed()) {
      missed += 1;
      if (missed === limit) callListener(() => onDisconnected?.(reason()));
      return;
    }
    const wasOut = missed >= limit;
    missed = 0;
    if (wasOut) callListener(() => onConnected?.());
  }, LOOK_MS);
  return () => clearInterval(timer);
}
