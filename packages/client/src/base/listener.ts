import { queueMicrotask } from "@raftkv/base/timers";

/** Calls an application callback. An error that it throws surfaces as an uncaught exception, not in the caller (J). */
export function callListener(listener: () => void): void {
  try {
    listener();
  } catch (error) {
    queueMicrotask(() => {
      throw error;
    });
  }
}
