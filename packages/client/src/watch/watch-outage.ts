import type { RaftKvError } from "@raftkv/protocol";
import { clearInterval, setInterval } from "@raftkv/base/timers";
import { callListener } from "../base/listener.js";

/** The callbacks that notify a program when its watch is disconnected and reconnected. */
export interface OutageListener {
  readonly onDisconnected: ((reason: RaftKvError) => void) | null;
  readonly onConnected: (() => void) | null;
  /** Whether the callbacks are the library's own, which do not replace the warning. */
  readonly isOwn?: boolean;
}

const CHECK_MS = 100;

/**
 * Reports when no node has served a watch for `limitMs`, and again when service resumes. The outage is measured by
 * counting periodic checks and not by reading the clock, so that a stall of this process is not mistaken for an outage.
 * An outage is reported before the limit if it `isUrgent`. Returns a function that stops the checks.
 */
export function listenForOutages(
  { onConnected, onDisconnected }: OutageListener,
  isServed: () => boolean,
  limitMs: number,
  reason: () => RaftKvError,
  isUrgent = (): boolean => false,
): () => void {
  if (onConnected === null && onDisconnected === null) return () => {};
  const limit = Math.ceil(limitMs / CHECK_MS);
  /** The number of consecutive checks at which no node served the watch. */
  let missed = 0;
  const timer = setInterval(() => {
    if (!isServed()) {
      missed = Math.max(missed + 1, isUrgent() ? limit : 0);
      if (missed === limit) callListener(() => onDisconnected?.(reason()));
      return;
    }
    const wasOut = missed >= limit;
    missed = 0;
    if (wasOut) callListener(() => onConnected?.());
  }, CHECK_MS);
  return () => clearInterval(timer);
}
