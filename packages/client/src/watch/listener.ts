import { queueMicrotask } from "@raftkv/protocol/timers";

/** Calls an application callback. If it throws, the error surfaces as an uncaught exception instead (J). */
export function callListener(listener: () => void): void {
  try {
    listener();
  } catch (error) {
    queueMicrotask(() => {
      throw error;
    });
  }
}
