import { createHook } from "node:async_hooks";

/**
 * Cancels the one timer that `start` sets, and returns its callback for the test to call. The product's timers cannot be
 * faked, so the callback is taken from Node's timer object.
 */
export function manualInterval(start: () => unknown): () => void {
  const timers: object[] = [];
  const hook = createHook({
    init(_id, type, _trigger, resource) {
      if (type === "Timeout") timers.push(resource);
    },
  }).enable();
  try {
    start();
  } finally {
    hook.disable();
  }
  if (timers.length !== 1) throw new Error(`${timers.length} timers were set, but one is expected`);
  const timer = timers[0] as NodeJS.Timeout;
  const fire = Reflect.get(timer, "_onTimeout") as () => void;
  clearInterval(timer);
  return fire;
}
