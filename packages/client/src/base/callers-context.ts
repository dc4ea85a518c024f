import { AsyncResource } from "node:async_hooks";

/**
 * Binds a callback to the current values of every `AsyncLocalStorage`. The client handles many callers' replies
 * together, so the callback would otherwise see another caller's. `AsyncResource.bind` costs many times as much.
 */
export function inCallersContext<Args extends unknown[]>(
  callback: (...args: Args) => unknown,
): (...args: Args) => unknown {
  const context = new AsyncResource("raftkv");
  return function (this: unknown, ...args) {
    return context.runInAsyncScope(callback, this, ...args);
  };
}
