/** The callbacks that wait for one signal, and the single event listener that runs them. */
interface Waiting {
  readonly listeners: Set<() => void>;
  readonly onAbort: () => void;
}

const bySignal = new WeakMap<AbortSignal, Waiting>();

/**
 * Calls `listener` when the signal aborts. All callers share one event listener per signal. Node.js would warn about
 * more than ten listeners, and adding 10,000 takes seconds because each addition scans the whole list.
 * @returns a function that unsubscribes. It must always be called, even after the abort.
 */
export function whenAborted(signal: AbortSignal, listener: () => void): () => void {
  const { listeners, onAbort } = bySignal.get(signal) ?? begin(signal);
  if (listeners.size === 0) signal.addEventListener("abort", onAbort, { once: true });
  listeners.add(listener);
  return () => {
    if (listeners.delete(listener) && listeners.size === 0) signal.removeEventListener("abort", onAbort);
  };
}

function begin(signal: AbortSignal): Waiting {
  const listeners = new Set<() => void>();
  const onAbort = (): void => {
    for (const listener of listeners) listener();
  };
  const waiting = { listeners, onAbort };
  bySignal.set(signal, waiting);
  return waiting;
}
