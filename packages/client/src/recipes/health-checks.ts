import { delay } from "@raftkv/base/timers";
import { whenAborted } from "../base/when-aborted.js";

/** A failing service is asked at least this often, so that it returns soon after its start or its recovery. */
const FAILING_INTERVAL_MS = 1_000;
/** A check's time is counted in this many steps. A stall of the whole process then costs only one of them. */
const TIMEOUT_STEPS = 10;
/** A check often throws a few times while its service starts. */
const ERRORS_BEFORE_WARNING = 5;

/**
 * Tells whether a service can take requests. The check fails if it throws, returns a failed `Response` or a falsy value
 * other than undefined, or takes more than a third of the registration's TTL, which aborts `signal`.
 */
export type Health = (signal: AbortSignal) => unknown;

/** A check passes unless it throws, is late, or returns a failed `Response` or a falsy value other than undefined. */
async function passes(health: Health, timeoutMs: number, stop: AbortSignal): Promise<boolean | "late"> {
  const over = new AbortController();
  const forgetStop = whenAborted(stop, () => over.abort());
  const answer = async (): Promise<boolean> => {
    const result = await health(over.signal);
    return result === undefined || (Boolean(result) && Reflect.get(Object(result), "ok") !== false);
  };
  const timeout = async (): Promise<"late"> => {
    for (let step = 0; step < TIMEOUT_STEPS; step += 1)
      await delay(timeoutMs / TIMEOUT_STEPS, { signal: over.signal });
    return "late";
  };
  try {
    return await Promise.race([answer(), timeout()]);
  } finally {
    over.abort();
    forgetStop();
  }
}

interface Checks {
  readonly intervalMs: number;
  readonly stop: AbortSignal;
  readonly onResult: (isHealthy: boolean) => void;
  /** Is called once when several checks in a row have thrown or were late, which may be a bug in the check itself. */
  readonly onErrors: (why: string) => void;
}

/** Runs `health` now and then every `intervalMs`, until `stop` aborts. */
export async function checkHealth(
  health: Health,
  { intervalMs, onErrors, onResult, stop }: Checks,
): Promise<void> {
  for (let errors = 0; !stop.aborted;) {
    const result = await passes(health, intervalMs, stop).catch((error: unknown) => ({ error }));
    const isHealthy = result === true;
    errors = typeof result === "boolean" ? 0 : errors + 1;
    if (errors === ERRORS_BEFORE_WARNING && !stop.aborted)
      onErrors(
        typeof result === "object"
          ? `throws ${String(result.error)}`
          : `takes more than ${Math.round(intervalMs)} ms`,
      );
    onResult(isHealthy);
    const pauseMs = isHealthy ? intervalMs : Math.min(intervalMs, FAILING_INTERVAL_MS);
    await delay(pauseMs, { signal: stop }).catch(() => {});
  }
}
