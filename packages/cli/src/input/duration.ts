import { unescapeText } from "./arguments.js";
import { usageError } from "../errors.js";

const UNIT_MS: Readonly<Record<string, number>> = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000 };
/** The longest delay that a timer supports. Node.js fires a timer of 2^31 ms or more immediately (J). */
const DURATION_MS_MAX = 2 ** 31 - 1;

/** Parses `1.5h` or Go's `1h30m`, in which the units must decrease. Returns NaN for anything else. */
function millisecondsOf(text: string, units: Readonly<Record<string, number>>): number {
  let [sumMs, lastUnitMs, length] = [0, Infinity, 0];
  for (const [part, count, unit = ""] of text.matchAll(/(\d+(?:\.\d+)?)(ms|[a-z])/gy)) {
    const unitMs = units[unit] ?? Infinity;
    if (unitMs >= lastUnitMs) return Number.NaN;
    sumMs += Number(count) * unitMs;
    lastUnitMs = unitMs;
    length += part.length;
  }
  return length === text.length ? Math.round(sumMs) : Number.NaN;
}

/** Parses a duration from 1 ms to 24 days, such as `500ms`, `5s`, `1.5m` or `1h30m`, into milliseconds. */
export function parseDuration(option: string, shielded: string): number {
  const text = unescapeText(shielded);
  const value = millisecondsOf(text.trim(), UNIT_MS);
  if (value >= 1 && value <= DURATION_MS_MAX) return value;
  throw usageError(
    `${option} is "${text}", but must be a time from 1ms to 24 days, in ms, s, m or h, as in 500ms, 5s, 1.5m, 576h`,
  );
}

/** Formats a duration with at most two decimals, in a form that `parseDuration` accepts: 90_000 becomes "1.5m". */
export function formatDuration(durationMs: number): string {
  if (durationMs < 1_000) return `${durationMs}ms`;
  if (durationMs < 60_000) return `${hundredths(durationMs / 1_000)}s`;
  return `${hundredths(durationMs / 60_000)}m`;
}

function hundredths(value: number): number {
  return Math.round(value * 100) / 100;
}

const DAY_MS = 86_400_000;
const LONG_UNIT_MS: Readonly<Record<string, number>> = { ...UNIT_MS, d: DAY_MS };
const LONG_DAYS_MAX = 3650;

/** Parses a duration that is not used for a timer, and so may use days, up to ten years. Returns null if invalid. */
export function longDurationOf(text: string): number | null {
  const value = millisecondsOf(text.trim().replaceAll(/(?<=\d) (?=[a-z])/g, ""), LONG_UNIT_MS);
  return value >= 1 && value <= LONG_DAYS_MAX * DAY_MS ? value : null;
}

export const LONG_DURATION = `a time from 1ms to ${LONG_DAYS_MAX}d, in ms, s, m, h or d, as in 30s, 1.5h, 7d`;

export function parseLongDuration(option: string, shielded: string): number {
  const text = unescapeText(shielded);
  const value = longDurationOf(text);
  if (value === null) throw usageError(`${option} is "${text}", but must be ${LONG_DURATION}`);
  return value;
}

export function formatLongDuration(durationMs: number): string {
  const [unit, ms] = Object.entries(LONG_UNIT_MS).findLast(([, one]) => durationMs % one === 0) ?? ["ms", 1];
  return `${durationMs / ms}${unit}`;
}
