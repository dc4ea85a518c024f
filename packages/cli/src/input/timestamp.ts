import { AHEAD_MS_MAX, agoMsOf, lastMsOf, timestampOf } from "@raftkv/node/internal/timestamp";
import { usageError } from "@raftkv/base/command";

export { meansYesterday } from "@raftkv/node/internal/timestamp";

/**
 * Parses a point in time and returns Unix milliseconds. It accepts a relative time (`10m`), a date, a time of day or
 * both (local unless there is a zone), Unix seconds after `@`, or Unix milliseconds as printed by `--json`.
 * @throws {CliError} USAGE.
 */
export function parseTimestamp(option: string, typed: string, nowMs: number): number {
  const text = typed.trim();
  const moment = timestampOf(text, nowMs);
  if (Number.isSafeInteger(moment)) return Math.max(0, moment);
  const allowed =
    "a time ago (10m, 2d), a time of day (09:41), a date (2026-01-31, 2026-01-31T12:00:00Z) or @SECONDS since 1970";
  throw usageError(`${option} is "${text}", but must be ${allowed}`);
}

/** Like `parseTimestamp`, but refuses a time over `AHEAD_MS_MAX` ahead, which usually has a mistaken date or zone. */
export function parsePastTimestamp(option: string, typed: string, nowMs = Date.now()): Date {
  const moment = new Date(parseTimestamp(option, typed, nowMs));
  if (moment.getTime() <= nowMs + AHEAD_MS_MAX) return moment;
  if (Number.isNaN(moment.getTime())) throw usageError(`${option} is far in the future`);
  throw usageError(
    `${option} means ${shownTimestamp(moment)}, but it is only ${shownTimestamp(new Date(nowMs))}`,
  );
}

/** Like `parsePastTimestamp`, for an upper bound: `09:41:07` then includes that whole second, up to 09:41:07.999. */
export function parseLastTimestamp(option: string, typed: string): Date {
  return new Date(parsePastTimestamp(option, typed).getTime() + lastMsOf(typed));
}

export function isTimeAgo(typed: string): boolean {
  return agoMsOf(typed) !== null;
}

/** Formats a moment in local time with its zone, in a form that `parseTimestamp` accepts. */
export function shownTimestamp(moment: Date): string {
  // `toISOString` prints only UTC, so the moment is shifted by the zone's offset. The offset is printed that way too.
  const eastMs = -60_000 * moment.getTimezoneOffset();
  const local = new Date(moment.getTime() + eastMs).toISOString().slice(0, 19).replace("T", " ");
  return `${local} ${eastMs < 0 ? "-" : "+"}${new Date(Math.abs(eastMs)).toISOString().slice(11, 16)}`;
}

/** Like `shownTimestamp`, with the milliseconds. Without them, `--at` would include the rest of that second. */
export function exactTimestamp(moment: Date): string {
  return shownTimestamp(moment).replace(/ (?=[+-])/, `${moment.toISOString().slice(-5, -1)} `);
}
