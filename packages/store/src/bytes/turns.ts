import { setImmediate, setTimeout } from "./timers.js";

const REST_MS = 1;

/** Lets the event loop do what waits. */
export function nextTurn(): Promise<void> {
  return new Promise((resolve) => {
    setImmediate(resolve);
  });
}

/**
 * Lets the event loop do what waits, and what comes within a millisecond: for work that nobody waits for. Turns without a pause would take what
 * arrives in smaller batches, each of which costs as much as a larger one.
 */
export function rested(ms: number = REST_MS): Promise<void> {
  return new Promise((resolve) => {
    setTimeout(resolve, ms);
  });
}
