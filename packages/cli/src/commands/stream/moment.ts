import { usageError } from "../../base/errors.js";
import { unescapeText } from "../../input/arguments.js";
import { longDurationOf } from "../../input/duration.js";

const DATE = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d(?::\d\d(?:[.,]\d+)?)?) ?(Z|UTC|[+-]\d\d(?::?\d\d)?)?)?$/i;

/**
 * Parses a point in time and returns Unix milliseconds. It accepts a relative time (`10m`), an ISO 8601 date (local
 * time unless it has a zone), Unix seconds after `@`, or Unix milliseconds as printed by `--json`.
 * @throws {CliError} USAGE.
 */
export function parseMoment(option: string, escaped: string, nowMs: number): number {
  const text = unescapeText(escaped).trim();
  const moment = momentOf(text, nowMs);
  if (Number.isSafeInteger(moment)) return Math.max(0, moment);
  const allowed = "a time ago (10m, 2d), a date (2026-01-31, 2026-01-31T12:00:00Z) or @SECONDS since 1970";
  throw usageError(`${option} is "${text}", but must be ${allowed}`);
}

function momentOf(text: string, nowMs: number): number {
  const agoMs = longDurationOf(text.replace(/^-| ago$/, ""));
  if (agoMs !== null) return nowMs - agoMs;
  if (/^@\d+(?:\.\d+)?$/.test(text)) return Math.round(Number(text.slice(1)) * 1000);
  // Unix milliseconds must have 13 digits, because a shorter number could be seconds or a date without dashes.
  if (/^\d{13}$/.test(text)) return Number(text);
  const [, day, time = "00:00", zone = ""] = DATE.exec(text) ?? [];
  if (day === undefined) return Number.NaN;
  // The day is checked by a round trip, because `Date` would silently turn February 30 into a day in March.
  const noon = new Date(`${day}T12:00Z`);
  if (Number.isNaN(noon.getTime()) || !noon.toISOString().startsWith(day)) return Number.NaN;
  const offset = /^[+-]/.test(zone) ? `${zone.slice(0, 3)}:${zone.length > 3 ? zone.slice(-2) : "00"}` : "Z";
  return Date.parse(`${day}T${time.replace(",", ".")}${zone === "" ? "" : offset}`);
}
