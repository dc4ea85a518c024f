import { millisecondsOf } from "@raftkv/node/duration";
import { DURATION_MS_MAX, usageError } from "@raftkv/base/command";

/** Parses a duration from 1 ms to 24 days, such as `500ms`, `5s`, `1.5m` or `1h30m`, into milliseconds. */
export function parseDuration(option: string, text: string): number {
  const value = millisecondsOf(text);
  if (value >= 1 && value <= DURATION_MS_MAX) return value;
  throw usageError(
    `${option} is "${text}", but must be a time from 1ms to 24 days, in ms, s, m, h or d, as in 500ms, 5s, 1.5m, 24d`,
  );
}

const DAY_MS = 86_400_000;
const LONG_DAYS_MAX = 3650;

/** Parses a duration that is not used for a timer, and so may use days, up to ten years. Returns null if invalid. */
export function longDurationOf(text: string): number | null {
  const value = millisecondsOf(text);
  return value >= 1 && value <= LONG_DAYS_MAX * DAY_MS ? value : null;
}

export const LONG_DURATION = `a time from 1ms to ${LONG_DAYS_MAX}d, in ms, s, m, h or d, as in 30s, 1.5h, 7d`;

export function parseLongDuration(option: string, text: string): number {
  const value = longDurationOf(text);
  if (value === null) throw usageError(`${option} is "${text}", but must be ${LONG_DURATION}`);
  return value;
}
