import { setImmediate, setTimeout } from "./timers.js";

const REST_MS = 1;

/** Yields to the event loop. */
export function nextTurn(): Promise<void> {
  return new Promise((resolve) => {
    setImmediate(resolve);
  });
}

/**
 * Pauses background work briefly. Merely yielding would make the event loop handle incoming requests in smaller
 * batches, and a small batch costs as much as a large one.
 */
export function briefPause(ms: number = REST_MS): Promise<void> {
  return new Promise((resolve) => {
    setTimeout(resolve, ms);
  });
}
