import { setTimeout as delay } from "node:timers/promises";

const REPEAT_MS = 200;

/** Returns a function that runs each task after those before it have ended. */
export function oneAtATime(): (task: () => Promise<void>) => Promise<void> {
  let last: Promise<void> = Promise.resolve();
  return (task) => (last = last.then(task, task));
}

/** Runs a task again and again in the background, until the signal aborts. */
export function repeat(
  signal: AbortSignal,
  task: () => Promise<void>,
  onError: (error: unknown) => void,
): void {
  void (async () => {
    while (await delay(REPEAT_MS, true, { signal }).catch(() => false)) await task().catch(onError);
  })();
}
