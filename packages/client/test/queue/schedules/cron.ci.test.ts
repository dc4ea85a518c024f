import { expect } from "chai";
import { CronTimes } from "../../../dist/queue/schedules/cron.js";

const [MINUTE_MS, DAY_MS] = [60_000, 86_400_000];
const YEAR = { fromMs: Date.UTC(2027, 0, 1), toMs: Date.UTC(2028, 0, 1) };

/** Each zone's daylight-saving changes around 2027, with the offset from UTC that applies from then on. */
const ZONES: Readonly<Record<string, readonly { from: string; offsetMinutes: number }[]>> = {
  "Europe/Oslo": [
    { from: "2026-10-25T01:00Z", offsetMinutes: 60 },
    { from: "2027-03-28T01:00Z", offsetMinutes: 120 },
    { from: "2027-10-31T01:00Z", offsetMinutes: 60 },
  ],
  "America/New_York": [
    { from: "2026-11-01T06:00Z", offsetMinutes: -300 },
    { from: "2027-03-14T07:00Z", offsetMinutes: -240 },
    { from: "2027-11-07T06:00Z", offsetMinutes: -300 },
  ],
  "Australia/Lord_Howe": [
    { from: "2026-10-03T15:30Z", offsetMinutes: 660 },
    { from: "2027-04-03T15:00Z", offsetMinutes: 630 },
    { from: "2027-10-02T15:30Z", offsetMinutes: 660 },
  ],
};

/** Returns all times in 2027 that `CronTimes` computes for an expression. */
function yearOf(cron: string, timeZone: string): number[] {
  const times = new CronTimes({ cron, timeZone });
  const all: number[] = [];
  for (let ms = times.after(YEAR.fromMs); ms !== null && ms < YEAR.toMs; ms = times.after(ms)) all.push(ms);
  return all;
}

/** Returns a function that tells what the zone's clocks show at a moment. */
function localClockOf(timeZone: string): (utcMs: number) => number {
  const changes = (ZONES[timeZone] ?? []).map((change) => ({ ...change, fromMs: Date.parse(change.from) }));
  return (utcMs) => {
    const latestChange = changes.findLast(({ fromMs }) => fromMs <= utcMs);
    return utcMs + (latestChange?.offsetMinutes ?? 0) * MINUTE_MS;
  };
}

/**
 * The reference model: walks through 2027 in quarters of an hour, and returns the moments at which the local clock
 * first reaches or passes one of the given minutes of a day.
 */
function firstReaching(timeZone: string, minutesOfDay: readonly number[]): number[] {
  const localMsAt = localClockOf(timeZone);
  const moments: number[] = [];
  let highestShownMs = localMsAt(YEAR.fromMs);
  for (let utcMs = YEAR.fromMs; utcMs < YEAR.toMs; utcMs += 15 * MINUTE_MS) {
    const shownMs = localMsAt(utcMs);
    const midnightMs = Math.floor(shownMs / DAY_MS) * DAY_MS;
    const dueToday = minutesOfDay.map((minute) => midnightMs + minute * MINUTE_MS);
    if (dueToday.some((dueMs) => highestShownMs < dueMs && dueMs <= shownMs)) moments.push(utcMs);
    highestShownMs = Math.max(highestShownMs, shownMs);
  }
  return moments;
}

describe("the times that CronTimes computes (C19)", () => {
  for (const timeZone of Object.keys(ZONES))
    it(`are right for a year in ${timeZone}, where a skipped or repeated local time runs once`, () => {
      // Each expression comes with its local times, in minutes after midnight.
      const cases = {
        "45 1 * * *": [60 + 45],
        "15 2 * * *": [2 * 60 + 15],
        "30 2,14 * * *": [2 * 60 + 30, 14 * 60 + 30],
        "0 0 * * *": [0],
      };
      for (const [cron, minutes] of Object.entries(cases))
        expect(yearOf(cron, timeZone), cron).to.deep.equal(firstReaching(timeZone, minutes));
    });

  it("keep an interval through both changes of the clock", () => {
    const times = new CronTimes({ cron: "*/30 * * * *", timeZone: "Europe/Oslo" });
    for (const change of ["2027-03-28T01:00Z", "2027-10-31T01:00Z"])
      for (let at = -4; at < 4; at += 1) {
        const ms = Date.parse(change) + at * 30 * MINUTE_MS;
        expect(times.after(ms)).to.equal(ms + 30 * MINUTE_MS);
      }
  });

  it("follow the local clock with a step of two hours", () => {
    const times = new CronTimes({ cron: "0 */2 * * *", timeZone: "Europe/Oslo" });
    // In March, 02:00 is skipped, so midnight is followed by 04:00, three hours later.
    expect(times.after(Date.parse("2027-03-28T00:00+01:00"))).to.equal(Date.parse("2027-03-28T04:00+02:00"));
    // In October, 02:00 comes twice, an hour apart.
    expect(times.after(Date.parse("2027-10-31T02:00+02:00"))).to.equal(Date.parse("2027-10-31T02:00+01:00"));
  });

  it("do not repeat for a worker that wakes in the repeated hour", async () => {
    const times = new CronTimes({ cron: "30 2 * * *", timeZone: "Europe/Oslo" });
    const found = await times.since(Date.parse("2027-10-31T00:30Z"), Date.parse("2027-10-31T01:10Z"));
    expect(found).to.deep.equal({ missed: 0, nextAtMs: Date.parse("2027-11-01T01:30Z") });
  });

  it("are counted as missed up to 1,000", async () => {
    const times = new CronTimes({ cron: "* * * * *", timeZone: "UTC" });
    expect(await times.since(YEAR.fromMs, YEAR.toMs)).to.deep.equal({
      missed: 1_000,
      nextAtMs: YEAR.toMs + MINUTE_MS,
    });
  });
});
