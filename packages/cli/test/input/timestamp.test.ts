import { expect } from "chai";
import { meansYesterday, parseTimestamp, shownTimestamp } from "../../dist/input/timestamp.js";

const NOW = Date.parse("2026-03-29T10:00:00Z");

describe("a time as people type it", () => {
  const zone = process.env["TZ"];
  // On this day the clocks there went from +01:00 to +02:00.
  before(() => (process.env["TZ"] = "Europe/Berlin"));
  after(() => (zone === undefined ? delete process.env["TZ"] : (process.env["TZ"] = zone)));

  const MEANT = {
    now: "03-29T10:00",
    "10m": "03-29T09:50",
    "10 min ago": "03-29T09:50",
    "1 hour 30 minutes ago": "03-29T08:30",
    "2 days": "03-27T10:00",
    "09:41": "03-29T07:41",
    "9:41": "03-29T07:41",
    "13:00": "03-28T12:00",
    "9:41 PM": "03-28T20:41",
    "12am": "03-28T23:00",
    "09:41Z": "03-29T09:41",
    "23:30 -11:00": "03-28T10:30",
    "09:41 UTC+01": "03-29T08:41",
    "yesterday 09:41": "03-28T08:41",
    "1h 30m": "03-29T08:30",
    "1 h 30 min": "03-29T08:30",
    "1 hour, 30 minutes ago": "03-29T08:30",
    "about an hour ago": "03-29T09:00",
    "1 week and 2 days ago": "03-20T10:00",
    "about 2026-03-01 09:41:00 +00:00": "03-01T09:41",
    "Sun Mar  1 09:41:00 UTC 2026": "03-01T09:41",
    "Sun Mar  1 09:41:00 PM UTC 2026": "03-01T21:41",
    "Sun Mar  1 09:41:00 +03 2026": "03-01T06:41",
    "Sun Mar  1 09:41:00 -03 2026": "03-01T12:41",
    "Sun 2026-03-01 09:41:00 UTC": "03-01T09:41",
    "Sun, 01 Mar 2026 09:41:00 GMT": "03-01T09:41",
    "Sun Mar 1 09:41:00 2026 -0200": "03-01T11:41",
    "Sun Mar 01 2026 09:41:00 GMT+0100 (Central European Standard Time)": "03-01T08:41",
    today: "03-28T23:00",
    "2026-03-01 9:41": "03-01T08:41",
    "2026-03-01 09:41:00 +05:30": "03-01T04:11",
  };
  for (const [text, meant] of Object.entries(MEANT))
    it(`takes "${text}" for ${meant} UTC`, () => {
      expect(new Date(parseTimestamp("--at", text, NOW)).toISOString()).to.equal(`2026-${meant}:00.000Z`);
    });

  it("refuses what could mean several things, or nothing", () => {
    for (const text of [
      "",
      "9",
      "25:00",
      "09:61",
      "13pm",
      "09:41 CET",
      "09:41+99",
      "01/02/2026",
      "2 months",
      "Mon 09:41",
      "Mon 09:41 -0100",
      "30 Feb 2026",
      "Mar 2026",
      "Dec 31 23:00",
      "Sun Mar 1 09:41:00 UTC",
      "Sun Mar 1 09:41:00 2026",
      "Sun Mar 1 09:41:00 CST 2026",
      "Mon, 30 Feb 2026 09:41:00 GMT",
      "Mar 1 09:41:00 IST 2026",
    ])
      expect(() => parseTimestamp("--at", text, NOW), text).to.throw("but must be a time ago");
  });

  it("meansYesterday is true only for a bare time of day that is still in the future today", () => {
    const texts = ["13:00", "11:00Z", "11:00", "yesterday 13:00", "10m", "2026-03-28 13:00"];
    expect(texts.filter((text) => meansYesterday(text, NOW))).to.deep.equal(["13:00", "11:00Z"]);
    for (const text of ["[13:00:07]", "about 13:00", "at 13:00"])
      expect(meansYesterday(text, NOW), text).to.equal(true);
  });

  it("shownTimestamp prints a time that parseTimestamp reads back", () => {
    expect(shownTimestamp(new Date(NOW))).to.equal("2026-03-29 12:00:00 +02:00");
    expect(parseTimestamp("--at", shownTimestamp(new Date(NOW)), 0)).to.equal(NOW);
  });
});
