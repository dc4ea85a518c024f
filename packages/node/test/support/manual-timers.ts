import { stoppedClock } from "@raftkv/kit";
import { createHook } from "node:async_hooks";

/** Node sets `_onTimeout` to null when a timeout is cleared. */
type Timeout = NodeJS.Timeout & { _idleTimeout: number; _onTimeout: (() => void) | null };

const NEVER_MS = 2 ** 30;

/**
 * Stops the product's clock and timeouts for each test of a suite, and returns a function that lets time pass. The
 * product's timers ignore fake timers on purpose, so each real timeout is taken over as Node creates it.
 */
export function manualTimers(): (ms: number) => void {
  const clock = stoppedClock();
  const pending: { readonly timeout: Timeout; readonly dueMs: number }[] = [];
  const hook = createHook({
    init(_id, type, _trigger, resource) {
      // The timeouts of mocha and of sockets do not come through timers.ts, and stay real.
      if (type !== "Timeout" || !/[\\/]timers\.[jt]s/.test(new Error().stack ?? "")) return;
      const timeout = resource as Timeout;
      pending.push({ timeout, dueMs: clock.nowMs + timeout._idleTimeout });
      pending.sort((a, b) => a.dueMs - b.dueMs);
      timeout._idleTimeout = NEVER_MS;
    },
  });
  beforeEach(() => void hook.enable());
  afterEach(() => {
    hook.disable();
    for (const { timeout } of pending.splice(0)) clearTimeout(timeout);
  });
  return (ms) => {
    const endMs = clock.nowMs + ms;
    for (let next = pending[0]; next !== undefined && next.dueMs <= endMs; next = pending[0]) {
      pending.shift();
      clock.nowMs = next.dueMs;
      const run = next.timeout._onTimeout;
      clearTimeout(next.timeout);
      run?.();
    }
    clock.nowMs = endMs;
  };
}
