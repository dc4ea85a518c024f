import { queueMicrotask } from "@raftkv/protocol/timers";

/** Calls an application callback. An error becomes an uncaught exception and does not reach the caller (J). */
export function callListener(listener: () => void): void {
  try {
    listener();
  } catch (error) {
    queueMicrotask(() => {
      throw error;
    });
  }
}
