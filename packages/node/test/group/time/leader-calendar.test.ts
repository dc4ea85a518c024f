// The calendar is replicated state that maps log time to dates. Its `originMs` is the date at log time 0, and an origin
// of 0 records that no time is agreed. `due` returns the command that the leader should propose.
import { DEFAULT_SETTINGS } from "@raftkv/fsm";
import { expect } from "chai";
import { groupId, serverId } from "raft-ts";
import { LeaderCalendar } from "../../../dist/group/time/leader-calendar.js";
import type { LeaderCalendarOptions } from "../../../dist/group/time/leader-calendar.js";
import { configurationWith } from "../../support/core-values.js";
import { SILENT } from "../../support/silent-logger.js";

/** Builds a sole voter whose wall clock shows 50,000 at log time 10,000, so that the right origin is 40,000. */
function leader(
  stored = {},
  { logFormat = 7, ...options }: Partial<LeaderCalendarOptions> & { logFormat?: number } = {},
) {
  const machine = {
    settings: { ...DEFAULT_SETTINGS, logFormat },
    logTimeMs: 10_000,
    calendar: { isHeld: false, isCurrent: true, originMs: 40_000, ...stored },
  };
  const calendar = new LeaderCalendar({
    group: groupId(1),
    self: serverId("A"),
    nameOf: String,
    logger: SILENT,
    configuration: () => configurationWith("A"),
    wallMs: () => 50_000,
    monotonicMs: () => 0,
    uptimeMs: () => 0,
    logTimeMs: () => 10_000,
    machine: () => machine,
    reaches: () => true,
    send() {},
    ...options,
  });
  calendar.began();
  calendar.tick(0);
  return calendar;
}

describe("LeaderCalendar (F11)", () => {
  it("corrects a calendar that is stale or more than a second off", () => {
    expect(leader({ originMs: 41_000 }).isSettled).to.equal(true);
    for (const calendar of [leader({ originMs: 41_001 }), leader({ isCurrent: false })])
      expect([calendar.isSettled, calendar.due()]).to.deep.equal([
        false,
        { kind: "calendar", originMs: 40_000 },
      ]);
  });

  it("proposes nothing without a store, a log time or log format 7", () => {
    for (const lack of [{ machine: () => null }, { logTimeMs: () => null }, { logFormat: 6 }])
      expect(leader({ isCurrent: false }, lack).due()).to.equal(null);
    expect(leader({}, { logTimeMs: () => null }).isSettled).to.equal(false);
  });

  it("records once that the voters disagree", () => {
    for (const isCurrent of [true, false]) {
      const calendar = leader({ isCurrent }, { configuration: () => configurationWith("AB") });
      expect([calendar.isSettled, calendar.due()]).to.deep.equal([false, null]);
      calendar.received(serverId("B"), {
        kind: "clockResponse",
        group: groupId(1),
        sentMs: 0,
        wallMs: 90_000,
      });
      expect(calendar.due()).to.deep.equal(isCurrent ? { kind: "calendar", originMs: 0 } : null);
      expect(calendar.agreedMs()).to.equal(null);
    }
  });

  it("stamps nothing before the last entry's date while no time is agreed", () => {
    const unanswered = {
      wallMs: () => 5_000,
      configuration: () => configurationWith("AB"),
    };
    expect(leader({}, unanswered).nowMs()).to.equal(50_000);
    expect(leader({ originMs: 0 }, unanswered).nowMs()).to.equal(5_000);
  });

  it("resumes expiry only if it is held, and only when asked as the leader", () => {
    for (const isHeld of [true, false]) {
      const calendar = leader({ isHeld });
      expect(calendar.due()).to.equal(null);
      calendar.resume();
      expect(calendar.due()).to.deep.equal(isHeld ? { kind: "expiryResume" } : null);
      calendar.ended();
      calendar.resume();
      expect(calendar.due()).to.equal(null);
    }
  });

  it("gives a follower no agreed time, so that it deletes nothing by age", () => {
    const calendar = leader();
    calendar.ended();
    expect([calendar.agreedMs(), calendar.nowMs()]).to.deep.equal([null, 50_000]);
  });
});
