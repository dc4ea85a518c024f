import { queueMicrotask } from "@raftkv/protocol/timers";

/**
 * Calls a listener of the application. An error that it throws becomes an uncaught exception, as from any
 * listener, and the caller goes on (J).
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
