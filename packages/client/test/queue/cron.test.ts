import { expect } from "chai";
import { CronTimes } from "../../dist/queue/cron.js";

const [MINUTE_MS, DAY_MS] = [60_000, 86_400_000];
const YEAR = { fromMs: Date.UTC(2027, 0, 1), toMs: Date.UTC(2028, 0, 1) };

/** Each zone's daylight-saving changes around 2027: the time in UTC, and the offset in minutes from then on. */
const ZONES: Readonly<Record<string, readonly (readonly [string, number])[]>> = {
  "Europe/Oslo": [
    ["2026-10-25T01:00Z", 60],
    ["2027-03-28T01:00Z", 120],
    ["2027-10-31T01:00Z", 60],
  ],
  "America/New_York": [
    ["2026-11-01T06:00Z", -300],
    ["2027-03-14T07:00Z", -240],
    ["2027-11-07T06:00Z", -300],
  ],
  "Australia/Lord_Howe": [
    ["2026-10-03T15:30Z", 660],
    ["2027-04-03T15:00Z", 630],
    ["2027-10-02T15:30Z", 660],
  ],
};

/** Returns all times in 2027 that `CronTimes` computes for an expression. */
function yearOf(cron: string, timeZone: string): number[] {
  const [times, all] = [new CronTimes({ cron, timeZone }), [] as number[]];
  for (let ms = times.after(YEAR.fromMs); ms !== null && ms < YEAR.toMs; ms = times.after(ms)) all.push(ms);
  return all;
}

/**
 * The reference model: returns the moments at which the local clock first reaches or passes one of the given minutes of
 * a day.
 */
function firstReaching(timeZone: string, minutes: readonly number[]): number[] {
  const changes = (ZONES[timeZone] ?? []).map(([at, offset]) => ({ atMs: Date.parse(at), offset }));
  const localOf = (ms: number): number =>
    ms + (changes.findLast(({ atMs }) => atMs <= ms)?.offset ?? 0) * MINUTE_MS;
  const all: number[] = [];
  let reached = localOf(YEAR.fromMs);
  for (let ms = YEAR.fromMs; ms < YEAR.toMs; ms += 15 * MINUTE_MS) {
    const [local, midnight] = [localOf(ms), Math.floor(localOf(ms) / DAY_MS) * DAY_MS];
    if (
      minutes.some(
        (minute) => reached < midnight + minute * MINUTE_MS && midnight + minute * MINUTE_MS <= local,
      )
    )
      all.push(ms);
    reached = Math.max(reached, local);
  }
  return all;
}

describe("the times that CronTimes computes (C19)", () => {
  for (const timeZone of Object.keys(ZONES))
    it(`are right for a year in ${timeZone}, where a skipped or repeated local time runs once`, () => {
      // Each expression comes with its local times, in minutes after midnight.
      const cases = {
        "45 1 * * *": [105],
        "15 2 * * *": [135],
        "30 2,14 * * *": [150, 870],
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
    const starts = ["2027-03-27T23:00Z", "2027-10-31T00:00Z"].map((text) => Date.parse(text));
    expect(starts.map((ms) => ((times.after(ms) ?? 0) - ms) / MINUTE_MS)).to.deep.equal([180, 60]);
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
