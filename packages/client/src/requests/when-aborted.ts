/** What waits for one signal, and the listener that it has for all of that. */
interface Waiting {
  readonly listeners: Set<() => void>;
  readonly onAbort: () => void;
}

const bySignal = new WeakMap<AbortSignal, Waiting>();

/**
 * Calls `listener` when the signal is aborted. A program may have one signal for all that it does: Node.js warns of the eleventh listener, and goes through
 * all there are for each that is added, which takes seconds with ten thousand. So a signal has one of ours.
 * @returns ends that; to be called in any case, also behind the abort.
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
