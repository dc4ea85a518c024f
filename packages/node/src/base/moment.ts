// Parses a point in time as people type or paste it, for the command line and the web console.
import { millisecondsOf } from "./duration.js";

const DAY = /(\d{4}-\d\d-\d\d|today|yesterday)/.source;
const CLOCK = /(\d?\d)(:\d\d(?::\d\d(?:[.,]\d+)?)?|(?= ?[ap]m)) ?([ap]m)?/.source;
const ZONE = /(Z|UTC|GMT|(?:UTC|GMT)?[+-]\d\d(?::?\d\d)?)/.source;
const MOMENT = new RegExp(`^(?:${DAY}(?:[T ]|$))?(?:${CLOCK} ?${ZONE}?)?$`, "i");
const UNIT_WORD = /(?<=\d) ?(?:sec(?:ond)?|min(?:ute)?|h(?:ou)?r|day|week)s?\b/gi;
const DAY_MS = 86_400_000;
/** The clocks of this machine and of the cluster may differ by this much. */
export const AHEAD_MS_MAX = 60_000;

const AGO_MS_MAX = 3650 * DAY_MS;
const MONTHS = "january february march april may june july august september october november december".split(
  " ",
);
const WEEKDAY =
  /^(?:mon|tues?|wed(?:nes)?|thu(?:rs)?|fri|sat(?:ur)?|sun)(?:day)?,? (?=\d{4}|\d+[ /-][a-z]{3}|[a-z]{3,9} \d)/i;
/** Matches "5 Mar" or "March 5", an optional year, and the rest of the text. */
const NAMED_DAY =
  /^(?:(\d\d?)[ /-]([a-z]{3,9})|([a-z]{3,9}) (\d\d?)\b),?(?:[ /-](\d{4})[,:]?)?(?: at)? ?(.*)$/i;
/**
 * The UTC offsets of the zone names that `date` prints. Names that several zones share, such as CST, IST and BST, are
 * left out.
 */
const ZONES: Readonly<Record<string, string>> = Object.fromEntries(
  "WET+00 WEST+01 CET+01 CEST+02 EET+02 EEST+03 MSK+03 JST+09 KST+09 AEST+10 AEDT+11 EST-05 EDT-04 MST-07 MDT-06 PST-08 PDT-07"
    .split(" ")
    .map((zone) => [zone.slice(0, -3), zone.slice(-3)]),
);

/** Drops what comes along when a time is copied, such as brackets and the history's "about". */
function withoutDecoration(pasted: string): string {
  return pasted
    .replaceAll(/\s+/g, " ")
    .trim()
    .replace(/^["'[](.*)["'\]]$/, "$1")
    .replace(/^(?:about|at|since|until) /i, "");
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

/** Rewrites the dates of `date`, HTTP, git, JavaScript, Go and server logs in the order of ISO 8601. */
function inIsoOrder(text: string, nowMs: number): string {
  const plain = text
    .replace(WEEKDAY, "")
    // An offset makes the zone's name after it redundant, as in "+0100 CET".
    .replace(/(?<=[+-]\d{4}) (?:\(.*\)|[A-Z]{3,5})$/, "")
    .replace(/^(\d{4})\/(\d\d)\/(\d\d)/, "$1-$2-$3")
    // People write CET in summer too, so a zone's name counts only after seconds, where a program has put it.
    .replace(/(?<=:\d\d:[\d.]+ (?:[AP]M )?)[A-Z]{3,4}\b/, (name) => ZONES[name] ?? name);
  const [, dayBefore, monthAfter, monthBefore, dayAfter, year, rest = ""] = NAMED_DAY.exec(plain) ?? [];
  const month = (monthBefore ?? monthAfter)?.toLowerCase();
  if (month === undefined) return plain;
  const monthIndex = MONTHS.findIndex((name) => name.startsWith(month));
  if (monthIndex === -1) return plain;
  // `date` and git print the year after the time of day.
  const lateYear = year === undefined ? / (\d{4})\b/.exec(rest) : null;
  const date = [year ?? lateYear?.[1] ?? new Date(nowMs).getFullYear(), monthIndex + 1, dayAfter ?? dayBefore]
    .map((part) => String(part).padStart(2, "0"))
    .join("-");
  const time = lateYear === null ? rest : rest.replace(lateYear[0], "");
  return `${date} ${time}`.trim();
}

/** Returns Unix milliseconds, or NaN. A time without a zone is in `localZone`, or else in that of this machine. */
export function momentOf(pasted: string, nowMs: number, localZone?: string): number {
  const text = withoutDecoration(pasted);
  if (text === "now") return nowMs;
  const agoMs = agoMsOf(text);
  if (agoMs !== null) return nowMs - agoMs;
  if (/^@\d+(?:\.\d+)?$/.test(text)) return Math.round(Number(text.slice(1)) * 1000);
  // Unix milliseconds must have 13 digits, because a shorter number could be seconds or a date without dashes.
  if (/^\d{13}$/.test(text)) return Number(text);
  return calendarMomentOf(inIsoOrder(text, nowMs), nowMs, localZone);
}

/** Parses a day, a time of day, or both. Returns Unix milliseconds, or NaN. */
function calendarMomentOf(text: string, nowMs: number, localZone: string | undefined): number {
  const [, day, hour, rest = "", meridiem, zone = localZone] = MOMENT.exec(text) ?? [];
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
  return momentOf(`today ${withoutDecoration(pasted)}`, nowMs, localZone) > nowMs + AHEAD_MS_MAX;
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
