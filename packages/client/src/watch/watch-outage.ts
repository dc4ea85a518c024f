import type { RaftKvError } from "@raftkv/protocol";
import { clearInterval, setInterval } from "@raftkv/protocol/timers";
import { callListener } from "./listener.js";

/** The callbacks by which a program hears that its watch is cut off, and served again. */
export interface OutageListener {
  readonly onDisconnected: ((reason: RaftKvError) => void) | null;
  readonly onConnected: (() => void) | null;
}

/** A watch is checked this often. */
const LOOK_MS = 100;

/**
 * Reports when a watch was not served for `limitMs`, and when it is served again. A timely move to another node is
 * not reported. It counts checks rather than time, because a process that stood still was not cut off for that
 * long.
 * @returns a function that stops it.
 */
export function listenForOutages(
  { onConnected, onDisconnected }: OutageListener,
  isServed: () => boolean,
  limitMs: number,
  reason: () => RaftKvError,
): () => void {
  if (onConnected === null && onDisconnected === null) return () => {};
  const limit = Math.ceil(limitMs / LOOK_MS);
  /** Counts the checks in a row at which no node served the watch. */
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
