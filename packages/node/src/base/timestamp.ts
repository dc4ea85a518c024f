// Parses a point in time as people type or paste it, for the command line and the web console.
import { millisecondsOf } from "./duration.js";

const DAY = /(\d{4}-\d\d-\d\d|today|yesterday)/.source;
const CLOCK = /(\d?\d)(:\d\d(?::\d\d(?:[.,]\d+)?)?|(?= ?[ap]m)) ?([ap]m)?/.source;
const ZONE = /(Z|UTC|GMT|(?:UTC|GMT)?[+-]\d\d(?::?\d\d)?)/.source;
const TIMESTAMP = new RegExp(`^(?:${DAY}(?:[T ]|$))?(?:${CLOCK} ?${ZONE}?)?$`, "i");
const UNIT_WORD = /(?<=\d) ?(?:sec(?:ond)?|min(?:ute)?|h(?:ou)?r|day|week)s?\b/gi;
const DAY_MS = 86_400_000;
/** The clocks of this machine and of the cluster may differ by this much. */
export const AHEAD_MS_MAX = 60_000;

const AGO_MS_MAX = 3650 * DAY_MS;
/** The zone in a date that a program has printed. Names such as CST and IST stand for several zones, so none is read. */
const PRINTED_ZONE = / (?:UTC|GMT|(?:GMT)?[+-]\d\d(?:\d\d)?(?: \(.*\))?)(?=(?: \d{4})?$)/;

/** Drops what comes along when a time is copied, such as brackets, the history's "about" and systemd's weekday. */
function withoutDecoration(pasted: string): string {
  return pasted
    .replaceAll(/\s+/g, " ")
    .trim()
    .replace(/^["'[](.*)["'\]]$/, "$1")
    .replace(/^(?:about|at|since|until) /i, "")
    .replace(/^(?:Mon|Tue|Wed|Thu|Fri|Sat|Sun) (?=\d{4}-)/, "");
}

/** Parses a time ago, such as `1h 30m` or `a week ago`. Returns null for anything else. */
export function agoMsOf(pasted: string): number | null {
  const span = withoutDecoration(pasted)
    .replace(/^-| ago$/i, "")
    .replace(/^an? /i, "1 ")
    // "1 hour and 30 minutes" becomes "1h30m".
    .replaceAll(UNIT_WORD, (word) => word.trim().charAt(0).toLowerCase())
    .replaceAll(/(?<=[a-z]),? (?:and )?(?=\d)/g, "")
    // `millisecondsOf` knows no weeks, so "2w3d" becomes "17d".
    .replace(
      /^(\d+(?:\.\d+)?) ?w(?:(\d+)d)?/,
      (_, weeks: string, days = "0") => `${7 * Number(weeks) + Number(days)}d`,
    );
  const agoMs = millisecondsOf(span);
  return agoMs >= 1 && agoMs <= AGO_MS_MAX ? agoMs : null;
}

/** Returns 999 if the text ends at whole seconds, or else 0. Added to an upper bound, it includes that whole second. */
export function lastMsOf(pasted: string): number {
  return /\d:\d\d:\d\d(?![.,:]\d)/.test(pasted) ? 999 : 0;
}

/** Parses the dates of `date -u`, HTTP, git and JavaScript. Returns Unix milliseconds, or NaN. */
function printedTimestampOf(text: string): number {
  // `Date` guesses a missing year and turns February 30 into March, so the text must name the day that it has read.
  const [weekday, , month, year] = new Date(`${text.replace(PRINTED_ZONE, "")} UTC`)
    .toUTCString()
    .split(/,? /);
  const words = text.split(/,? /);
  const isNamed = [weekday, month, year].every((word) => word !== undefined && words.includes(word));
  return isNamed && PRINTED_ZONE.test(text) ? Date.parse(text) : Number.NaN;
}

/** Returns Unix milliseconds, or NaN. A time without a zone is in `localZone`, or else in that of this machine. */
export function timestampOf(pasted: string, nowMs: number, localZone?: string): number {
  const text = withoutDecoration(pasted);
  if (text === "now") return nowMs;
  const agoMs = agoMsOf(text);
  if (agoMs !== null) return nowMs - agoMs;
  if (/^@\d+(?:\.\d+)?$/.test(text)) return Math.round(Number(text.slice(1)) * 1000);
  // Unix milliseconds must have 13 digits, because a shorter number could be seconds or a date without dashes.
  if (/^\d{13}$/.test(text)) return Number(text);
  return TIMESTAMP.test(text) ? calendarTimestampOf(text, nowMs, localZone) : printedTimestampOf(text);
}

/** Parses a day, a time of day, or both. Returns Unix milliseconds, or NaN. */
function calendarTimestampOf(text: string, nowMs: number, localZone: string | undefined): number {
  const [, day, hour, rest = "", meridiem, zone = localZone] = TIMESTAMP.exec(text) ?? [];
  if (day === undefined && hour === undefined) return Number.NaN;
  const offset = offsetOf(zone);
  const timeOnDate = (date: string): number =>
    Date.parse(`${date}T${clockOf(hour, rest, meridiem)}${offset}`);
  if (day !== undefined && /^\d/.test(day)) return isRealDate(day) ? timeOnDate(day) : Number.NaN;
  // Which date is "today" depends on the zone.
  const utcOffsetMs = utcOffsetMsOf(offset, nowMs);
  if (Number.isNaN(utcOffsetMs)) return Number.NaN;
  const daysAgo = (days: number): number =>
    timeOnDate(new Date(nowMs + utcOffsetMs - days * DAY_MS).toISOString().slice(0, 10));
  // A time of day alone means the last time that the clock showed it.
  const isYesterday = day === undefined ? daysAgo(0) > nowMs + AHEAD_MS_MAX : /^y/i.test(day);
  return daysAgo(isYesterday ? 1 : 0);
}

/** Checks by a round trip, because `Date` would silently turn February 30 into a day in March. */
function isRealDate(date: string): boolean {
  const noon = new Date(`${date}T12:00Z`);
  return !Number.isNaN(noon.getTime()) && noon.toISOString().startsWith(date);
}

function utcOffsetMsOf(offset: string, nowMs: number): number {
  if (offset === "") return -60_000 * new Date(nowMs).getTimezoneOffset();
  // Midnight of 1970-01-01 in a zone is minus that zone's offset.
  return -Date.parse(`1970-01-01T00:00${offset}`);
}

/** Returns whether the text is only a time of day, and one that has not come yet today. */
export function meansYesterday(pasted: string, nowMs: number, localZone?: string): boolean {
  return timestampOf(`today ${withoutDecoration(pasted)}`, nowMs, localZone) > nowMs + AHEAD_MS_MAX;
}

/** Returns a 24-hour time. `rest` is the text after the hour, such as ":30:15", and `meridiem` is "am", "pm" or "". */
function clockOf(hour = "0", rest = "", meridiem = ""): string {
  if (meridiem !== "" && (Number(hour) < 1 || Number(hour) > 12)) return "invalid";
  const hours = meridiem === "" ? Number(hour) : (Number(hour) % 12) + (/^p/i.test(meridiem) ? 12 : 0);
  return `${String(hours).padStart(2, "0")}${rest === "" ? ":00" : rest.replace(",", ".")}`;
}

/** Returns the ISO 8601 suffix for a zone: "Z", an offset such as "+02:00", or "" for this machine's zone. */
function offsetOf(zone: string | undefined): string {
  if (zone === undefined) return "";
  const [, hours, minutes = "00"] = /([+-]\d\d):?(\d\d)?/.exec(zone) ?? [];
  return hours === undefined ? "Z" : `${hours}:${minutes}`;
}
