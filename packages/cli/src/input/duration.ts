import { unescapeText } from "./arguments.js";
import { usageError } from "../errors.js";

const UNIT_MS: Readonly<Record<string, number>> = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000 };
/** Timers of 2^31 ms or more fire at once (J). */
const DURATION_MS_MAX = 2 ** 31 - 1;

/** Adds up `1.5h`, or `1h30m` as Go and etcdctl write it, where each unit is smaller than the one before. NaN when the text is neither. */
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

/**
 * `500ms`, `5s`, `1.5m`, `1h30m` -> milliseconds, from 1 ms to 24 days.
 * @throws {CliError} USAGE, naming the option.
 */
export function parseDuration(option: string, shielded: string): number {
  const text = unescapeText(shielded);
  const value = millisecondsOf(text.trim(), UNIT_MS);
  if (value >= 1 && value <= DURATION_MS_MAX) return value;
  throw usageError(
    `${option} is "${text}", but must be a time from 1ms to 24 days, in ms, s, m or h, as in 500ms, 5s, 1.5m, 576h`,
  );
}

/** 90_000 -> "1.5m", 66_110 -> "1.1m": a short text that `parseDuration` reads back, to one hundredth of its unit at most. */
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

/** Reads a time that no timer waits for, and so may be `7d` and up to ten years. Null when the text is none. */
export function longDurationOf(text: string): number | null {
  const value = millisecondsOf(text.trim().replaceAll(/(?<=\d) (?=[a-z])/g, ""), LONG_UNIT_MS);
  return value >= 1 && value <= LONG_DAYS_MAX * DAY_MS ? value : null;
}

/** Says what `longDurationOf` takes. */
export const LONG_DURATION = `a time from 1ms to ${LONG_DAYS_MAX}d, in ms, s, m, h or d, as in 30s, 1.5h, 7d`;

/** @throws {CliError} USAGE, naming the option. */
export function parseLongDuration(option: string, shielded: string): number {
  const text = unescapeText(shielded);
  const value = longDurationOf(text);
  if (value === null) throw usageError(`${option} is "${text}", but must be ${LONG_DURATION}`);
  return value;
}

/** Writes a time exactly, in the largest unit that divides it. */
export function formatLongDuration(durationMs: number): string {
  const [unit, ms] = Object.entries(LONG_UNIT_MS).findLast(([, one]) => durationMs % one === 0) ?? ["ms", 1];
  return `${durationMs / ms}${unit}`;
}
