import { queueMicrotask } from "@raftkv/protocol/timers";

/**
 * Calls an application callback. If it throws, the error becomes an uncaught exception and the caller continues (J).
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
