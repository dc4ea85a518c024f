import { usageError } from "../base/errors.js";
import { unescapeText } from "./arguments.js";
import { longDurationOf } from "./duration.js";

const DAY = /(\d{4}-\d\d-\d\d|today|yesterday)/.source;
const CLOCK = /(\d?\d)(:\d\d(?::\d\d(?:[.,]\d+)?)?|(?= ?[ap]m)) ?([ap]m)?/.source;
const ZONE = /(Z|UTC|GMT|(?:UTC|GMT)?[+-]\d\d(?::?\d\d)?)/.source;
const MOMENT = new RegExp(`^(?:${DAY}(?:[T ]|$))?(?:${CLOCK} ?${ZONE}?)?$`, "i");
const UNIT_WORD = /(?<=\d) ?(?:sec(?:ond)?|min(?:ute)?|h(?:ou)?r|day)s?\b ?/gi;
const DAY_MS = 86_400_000;
/** The clocks of this machine and of the cluster may differ by this much. */
const AHEAD_MS_MAX = 60_000;

/**
 * Parses a point in time and returns Unix milliseconds. It accepts a relative time (`10m`), a date, a time of day or
 * both (local unless there is a zone), Unix seconds after `@`, or Unix milliseconds as printed by `--json`.
 * @throws {CliError} USAGE.
 */
export function parseMoment(option: string, escaped: string, nowMs: number): number {
  const text = unescapeText(escaped).trim();
  const moment = momentOf(text.replaceAll(/\s+/g, " "), nowMs);
  if (Number.isSafeInteger(moment)) return Math.max(0, moment);
  const allowed =
    "a time ago (10m, 2d), a time of day (09:41), a date (2026-01-31, 2026-01-31T12:00:00Z) or @SECONDS since 1970";
  throw usageError(`${option} is "${text}", but must be ${allowed}`);
}

/** Like `parseMoment`, but refuses the future, which usually comes from a mistaken date or zone. */
export function parsePastMoment(option: string, escaped: string, nowMs = Date.now()): Date {
  const moment = new Date(parseMoment(option, escaped, nowMs));
  if (moment.getTime() <= nowMs + AHEAD_MS_MAX) return moment;
  if (Number.isNaN(moment.getTime())) throw usageError(`${option} is far in the future`);
  throw usageError(`${option} means ${shownMoment(moment)}, but it is only ${shownMoment(new Date(nowMs))}`);
}

/** Like `parsePastMoment`, for an upper bound. A whole second includes its changes, as the history prints them. */
export function parseLastMoment(option: string, escaped: string): Date {
  const isWholeSecond = /\d:\d\d:\d\d(?![.,])/.test(escaped);
  return new Date(parsePastMoment(option, escaped).getTime() + (isWholeSecond ? 999 : 0));
}

/** Returns whether the text is only a time of day, and one that has not come yet today. */
export function meansYesterday(escaped: string, nowMs = Date.now()): boolean {
  return momentOf(`today ${unescapeText(escaped).trim()}`, nowMs) > nowMs + AHEAD_MS_MAX;
}

/** Formats a moment in local time with its zone, in a form that `parseMoment` accepts. */
export function shownMoment(moment: Date): string {
  const eastMs = -60_000 * moment.getTimezoneOffset();
  const local = new Date(moment.getTime() + eastMs).toISOString().slice(0, 19).replace("T", " ");
  return `${local} ${eastMs < 0 ? "-" : "+"}${new Date(Math.abs(eastMs)).toISOString().slice(11, 16)}`;
}

function momentOf(text: string, nowMs: number): number {
  if (text === "now") return nowMs;
  const span = text
    .replace(/^-| ago$/, "")
    .replaceAll(UNIT_WORD, (word) => word.trim().charAt(0).toLowerCase());
  const agoMs = longDurationOf(span);
  if (agoMs !== null) return nowMs - agoMs;
  if (/^@\d+(?:\.\d+)?$/.test(text)) return Math.round(Number(text.slice(1)) * 1000);
  // Unix milliseconds must have 13 digits, because a shorter number could be seconds or a date without dashes.
  if (/^\d{13}$/.test(text)) return Number(text);
  const [, day, hour, rest = "", half, zone] = MOMENT.exec(text) ?? [];
  if (day === undefined && hour === undefined) return Number.NaN;
  const offset = offsetOf(zone);
  const on = (date: string): number => Date.parse(`${date}T${clockOf(hour, rest, half)}${offset}`);
  if (day !== undefined && /^\d/.test(day)) {
    // The day is checked by a round trip, because `Date` would silently turn February 30 into a day in March.
    const noon = new Date(`${day}T12:00Z`);
    return Number.isNaN(noon.getTime()) || !noon.toISOString().startsWith(day) ? Number.NaN : on(day);
  }
  const eastMs =
    offset === "" ? -60_000 * new Date(nowMs).getTimezoneOffset() : -Date.parse(`1970-01-01T00:00${offset}`);
  if (Number.isNaN(eastMs)) return Number.NaN;
  const daysAgo = (days: number): number =>
    on(new Date(nowMs + eastMs - days * DAY_MS).toISOString().slice(0, 10));
  // A time of day alone means the last time that the clock showed it.
  const isYesterday = day === undefined ? daysAgo(0) > nowMs + AHEAD_MS_MAX : /^y/i.test(day);
  return daysAgo(isYesterday ? 1 : 0);
}

function clockOf(hour = "0", rest = "", half = ""): string {
  if (half !== "" && (Number(hour) < 1 || Number(hour) > 12)) return "invalid";
  const hours = half === "" ? Number(hour) : (Number(hour) % 12) + (/^p/i.test(half) ? 12 : 0);
  return `${String(hours).padStart(2, "0")}${rest === "" ? ":00" : rest.replace(",", ".")}`;
}

function offsetOf(zone: string | undefined): string {
  if (zone === undefined) return "";
  const [, hours, minutes = "00"] = /([+-]\d\d):?(\d\d)?/.exec(zone) ?? [];
  return hours === undefined ? "Z" : `${hours}:${minutes}`;
}
