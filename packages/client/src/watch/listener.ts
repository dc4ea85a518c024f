import { queueMicrotask } from "@raftkv/protocol/timers";

/**
 * Calls a listener of the application. An error that it throws is the application's mistake: it surfaces as it would from a listener of its own, and whoever
 * called goes on (J).
 */
export function callListener(listener: () => void): void {
  try {
    listener();
  } catch (error) {
    queueMicrotask(() => {
      throw error;
    });
  }
}
