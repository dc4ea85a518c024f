// The calendar is replicated state that maps log time to dates. Its `originMs` is the date at log time 0, and an origin
// of 0 records that no time is agreed. `due` returns the command that the leader should propose.
import { expect } from "chai";
import { serverId } from "raft-ts";
import { LeaderCalendar } from "../../../dist/group/time/leader-calendar.js";
import { SILENT } from "../../support/silent-logger.js";
import { standIn } from "../../support/stand-in.js";

/** Builds a sole voter whose wall clock shows 50,000 at log time 10,000, so that the right origin is 40,000. */
function leader(stored = {}, { logFormat = 7, ...options }: Record<string, unknown> = {}) {
  const machine = {
    settings: { logFormat },
    logTimeMs: 10_000,
    calendar: { isCurrent: true, originMs: 40_000, ...stored },
  };
  const calendar = new LeaderCalendar(
    standIn({
      self: "A",
      logger: SILENT,
      configuration: () => ({ voters: ["A"], outgoing: [], learners: [] }),
      wallMs: () => 50_000,
      monotonicMs: () => 0,
      uptimeMs: () => 0,
      logTimeMs: () => 10_000,
      machine: () => machine,
      logFormatOf: () => 7,
      send() {},
      ...options,
    }),
  );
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
      const calendar = leader(
        { isCurrent },
        { configuration: () => ({ voters: ["A", "B"], outgoing: [], learners: [] }) },
      );
      expect([calendar.isSettled, calendar.due()]).to.deep.equal([false, null]);
      calendar.received(serverId("B"), standIn({ kind: "clockResponse", sentMs: 0, wallMs: 90_000 }));
      expect(calendar.due()).to.deep.equal(isCurrent ? { kind: "calendar", originMs: 0 } : null);
      expect(calendar.agreedMs()).to.equal(null);
    }
  });

  it("stamps nothing before the last entry's date while no time is agreed", () => {
    const unanswered = {
      wallMs: () => 5_000,
      configuration: () => ({ voters: ["A", "B"], outgoing: [], learners: [] }),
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
});
