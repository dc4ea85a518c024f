import { setImmediate } from "@raftkv/protocol/timers";

/** Lets the event loop do all else that waits (C5). */
export function nextTurn(): Promise<void> {
  return new Promise((resolve) => void setImmediate(resolve));
}
