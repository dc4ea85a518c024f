import { delay } from "raft-ts/timers";
import { PATIENCE_MS } from "./timings.js";

/** A look can cost more than the pause behind it, so the pauses grow while the wait lasts. */
const PAUSE_MS_MIN = 2;
const PAUSE_MS_MAX = 100;
const PAUSE_GROWTH = 1.1;

/** Tests steer `performance.now` and fake `process.hrtime`, so the real clock is taken before any of them runs. */
const realTime = process.hrtime.bigint.bind(process.hrtime);
const nowMs = (): number => Number(realTime() / 1_000_000n);

/** These are for the long runs and their measurements. A test leaves them out. */
export interface Patience {
  readonly limitMs?: number;
  readonly everyMs?: number;
}

/**
 * Looks until `look` gives something other than `null` or `false`, and returns that. An error of `look` counts as "not yet",
 * except for a failed assertion. Faked timers do not hold the wait up.
 * @throws {Error} the time is over. The message names `what` and the last error of `look`.
 */
export async function until<T extends boolean | number | bigint | string | object>(
  what: string,
  look: () => Promise<T | null | false> | T | null | false,
  { limitMs = PATIENCE_MS, everyMs }: Patience = {},
): Promise<T> {
  const deadlineMs = nowMs() + limitMs;
  let cause: unknown = null;
  for (let pauseMs = PAUSE_MS_MIN; ; pauseMs = Math.min(pauseMs * PAUSE_GROWTH, PAUSE_MS_MAX)) {
    try {
      const found = await look();
      if (found !== null && found !== false) return found;
    } catch (error) {
      if (error instanceof Error && error.name === "AssertionError") throw error;
      cause = error;
    }
    if (nowMs() > deadlineMs) break;
    await delay(everyMs ?? Math.round(pauseMs));
  }
  const message = `not within ${limitMs} ms: ${what}`;
  throw cause instanceof Error ? new Error(`${message} (${cause.message})`, { cause }) : new Error(message);
}
