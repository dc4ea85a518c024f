import { delay } from "@raftkv/protocol/timers";
import { whenAborted } from "../base/when-aborted.js";

/** A failing service is asked at least this often, so that it returns soon after its start or its recovery. */
const FAILING_INTERVAL_MS = 1_000;
/** A check's time is counted in this many steps. A stall of the whole process then costs only one of them. */
const TIMEOUT_STEPS = 10;

/** Tells whether a service can take requests. Its signal aborts when its answer is no longer wanted. */
export type Health = (signal: AbortSignal) => unknown;

/** A check passes unless it throws, takes longer than `timeoutMs`, or returns a falsy value other than undefined. */
async function passes(health: Health, timeoutMs: number, stop: AbortSignal): Promise<boolean> {
  const over = new AbortController();
  const forgetStop = whenAborted(stop, () => over.abort());
  const answer = async (): Promise<boolean> => {
    const result = await health(over.signal);
    return result === undefined || Boolean(result);
  };
  const timeout = async (): Promise<boolean> => {
    for (let step = 0; step < TIMEOUT_STEPS; step += 1)
      await delay(timeoutMs / TIMEOUT_STEPS, { signal: over.signal });
    return false;
  };
  try {
    return await Promise.race([answer(), timeout()]);
  } catch {
    return false;
  } finally {
    over.abort();
    forgetStop();
  }
}

/** Runs `health` now and then every `intervalMs`, and reports each result, until `stop` aborts. */
export async function checkHealth(
  health: Health,
  { intervalMs, stop }: { readonly intervalMs: number; readonly stop: AbortSignal },
  report: (isHealthy: boolean) => void,
): Promise<void> {
  while (!stop.aborted) {
    const isHealthy = await passes(health, intervalMs, stop);
    report(isHealthy);
    const pauseMs = isHealthy ? intervalMs : Math.min(intervalMs, FAILING_INTERVAL_MS);
    await delay(pauseMs, { signal: stop }).catch(() => {});
  }
}
