// All background work follows one rule (C29). While it is on time, it takes small steps and rests between them. Once
// it is late, it takes larger steps without rest. If it still stays behind, it is reported as overdue, and the
// scheduler slows heavy writers.

const ON_TIME_MS = 500;
/** A step grows by its first size for each further stretch of lateness. */
const STRETCH_MS = 100;
const STEP_FACTOR_MAX = 25;
/** A burst is worked off within this time, and should neither raise an alarm nor slow anybody. */
const OVERDUE_MS = 10_000;
/** A backup that lags by more than this is reported, as in contrib/prometheus/alerts.yaml. */
export const BACKUP_OVERDUE_MS = 120_000;

export const BACKGROUND_WORK = [
  "lease expiry",
  "key expiry",
  "stream trimming",
  "garbage collection",
] as const;
export type BackgroundWork = (typeof BACKGROUND_WORK)[number];

/** Returns the factor for the size of the next step, if the oldest item has been due for `lateMs`. */
export function stepFactor(lateMs: number): number {
  return Math.min(STEP_FACTOR_MAX, 1 + Math.floor(Math.max(0, lateMs - ON_TIME_MS) / STRETCH_MS));
}

/** Work is behind if it is so late that its steps can grow no further. */
export function isBehind(lateMs: number): boolean {
  return stepFactor(lateMs) === STEP_FACTOR_MAX;
}

/** Finds the work that stays behind. */
export class OverdueWork {
  readonly names = new Set<BackgroundWork>();
  readonly #behindSinceMs = new Map<BackgroundWork, number>();

  observe(work: BackgroundWork, isWorkBehind: boolean, nowMs: number): void {
    const sinceMs = this.#behindSinceMs.get(work);
    if (sinceMs === undefined) {
      if (isWorkBehind) this.#behindSinceMs.set(work, nowMs);
    } else if (!isWorkBehind) {
      this.#behindSinceMs.delete(work);
      this.names.delete(work);
    } else if (nowMs - sinceMs >= OVERDUE_MS) this.names.add(work);
  }
}
