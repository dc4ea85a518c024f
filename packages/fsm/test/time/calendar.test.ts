// `Calendar` measures the gaps in which log time stood still. The origin is wall-clock time minus log time, so a rise
// of the origin reveals a gap, and `skippedMs` is the sum of the gaps.
import type { Command } from "@raftkv/fsm";
import { expect } from "chai";
import { CLOCK_TOLERANCE_MS, Calendar } from "../../dist/time/calendar.js";
import { bytes, put, txn } from "../support/machine.js";

const ORIGIN_MS = 1_800_000_000_000;
const GAP_MS = 10_000;

const increment = (ttlMs: number) => ({ kind: "increment", key: bytes("n"), by: 1, ttlMs }) as const;

/** Returns a calendar whose term has ended at revision 1, and that waits for the next origin. */
function lapsedCalendar(): Calendar {
  const calendar = new Calendar();
  calendar.agree(ORIGIN_MS);
  calendar.lapse(0, 1);
  return calendar;
}

function isGapCountedAfter(command: Command): boolean {
  const calendar = lapsedCalendar();
  calendar.noteCommand(command);
  calendar.agree(ORIGIN_MS + GAP_MS);
  return calendar.skippedMs > 0;
}

describe("Calendar (F11)", () => {
  it("ignores a gap if either branch of a transaction gives a TTL before the gap is measured", () => {
    const withTtl = [put("key", "value"), increment(1)];
    expect(isGapCountedAfter(txn([], withTtl, [increment(0)]))).to.equal(false);
    expect(isGapCountedAfter(txn([], [increment(0)], withTtl))).to.equal(false);
  });

  it("counts a gap after writes that give no TTL", () => {
    expect(isGapCountedAfter(increment(0))).to.equal(true);
    expect(isGapCountedAfter(txn([], []))).to.equal(true);
  });

  it("dates no revision while a gap is unmeasured", () => {
    const calendar = lapsedCalendar();
    calendar.advancing(1_000, 2_000, 2);
    expect(calendar.history.revisionAt(5_000)).to.equal(1);
  });

  it("does not take a step back within the tolerance for a clock that was set back", () => {
    const calendar = lapsedCalendar();
    calendar.agree(ORIGIN_MS - CLOCK_TOLERANCE_MS);
    calendar.agree(calendar.originMs + GAP_MS);
    expect(calendar.skippedMs).to.equal(GAP_MS - CLOCK_TOLERANCE_MS);
  });

  it("takes a jump of half of an earlier setback for its correction", () => {
    const calendar = lapsedCalendar();
    calendar.agree(ORIGIN_MS - 2 * GAP_MS);
    calendar.agree(calendar.originMs + GAP_MS);
    expect(calendar.skippedMs).to.equal(0);
  });
});
