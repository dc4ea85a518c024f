import { setTimeout } from "@raftkv/base/timers";

const REST_MS = 1;

/**
 * Pauses background work so that incoming requests can accumulate. If the work only yielded, the event loop would
 * handle requests in many small batches, and a small batch costs as much as a large one.
 */
export function briefPause(ms: number = REST_MS): Promise<void> {
  return new Promise((resolve) => {
    setTimeout(resolve, ms);
  });
}
