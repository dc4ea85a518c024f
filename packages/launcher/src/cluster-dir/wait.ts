import { setTimeout as sleep } from "node:timers/promises";

export interface WaitOptions {
  readonly limitMs: number;
  readonly everyMs?: number;
  /** Returns a progress marker. The time limit restarts whenever the marker changes. */
  readonly progress?: () => string;
}

/** Polls until `condition` holds. Returns false if it still does not hold when the time limit expires. */
export async function waitUntil(
  condition: () => Promise<boolean> | boolean,
  { limitMs, everyMs = 25, progress = () => "" }: WaitOptions,
): Promise<boolean> {
  let deadline = performance.now() + limitMs;
  let before = progress();
  for (;;) {
    if (await condition()) return true;
    const nowMs = performance.now();
    const reached = progress();
    if (reached !== before) deadline = nowMs + limitMs;
    before = reached;
    const left = deadline - nowMs;
    if (left <= 0) return false;
    await sleep(Math.min(everyMs, left));
  }
}
