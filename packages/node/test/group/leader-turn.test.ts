import { DEFAULT_SETTINGS, STREAMS_FORMAT } from "@raftkv/fsm";
import type { Settings } from "@raftkv/fsm";
import { expect } from "chai";
import { logIndex, term } from "raft-ts";
import { ROOM } from "../../dist/base/room.js";
import { carryOut } from "../../dist/group/carry-out.js";
import { LeaderDuties } from "../../dist/group/leader-duties.js";

describe("carryOut (C1)", () => {
  it("reports the right indexes for a no-op and a membership change that share a Ready with commands", () => {
    const reported: string[] = [];
    // This stands in for the other parts. Each of its methods returns a function that does nothing.
    const stub = new Proxy({}, { get: () => () => () => {} });
    const parts = {
      members: { appended: (index: number) => reported.push(`change ${index}`) },
      duties: { began: (index: number) => reported.push(`term ${index}`), stampMs: () => 0 },
      data: null,
      bodies: stub,
      writes: stub,
      snapshotTasks: stub,
      logWrites: stub,
      outgoing: stub,
    };
    const appended = [
      { kind: "noop", firstIndex: 1 },
      { kind: "commands", firstIndex: 2 },
      { kind: "configuration", firstIndex: 3 },
      { kind: "commands", firstIndex: 4 },
    ];
    const ready = {
      softState: null,
      write: null,
      apply: null,
      reads: [],
      rejected: [],
      refused: [],
      appended,
    };
    carryOut(ready as never, parts as never, stub as never);
    expect(reported).to.deep.equal(["term 1", "change 3"]);
  });
});

/**
 * Returns the duties of a leader that has caught up, and has no work apart from its settings and expired keys.
 * `inForce` has the replicated settings, and `own` has those with which this node was started.
 */
function elected({ inForce, own }: { inForce: Partial<Settings>; own: Partial<Settings> }): LeaderDuties {
  const machine = {
    settings: inForce,
    calendar: { isHeld: false, skippedMs: 0 },
    logTimeMs: 0,
    nextDueMs: null,
    expiring: { takeEarliestMs: () => 0, between: () => new Promise(() => {}) },
    streams: { needingUpkeep: () => [] },
  };
  const nothing = () => null;
  const time = { began: nothing, ended: nothing, due: nothing, agreedMs: nothing };
  const duties = new LeaderDuties({
    machine: () => machine,
    settings: own,
    time,
    room: () => ROOM.writes,
    formatOfAll: nothing,
    hashCheckDue: nothing,
    historyKeepMs: () => 0,
    nowMs: () => 0,
  } as never);
  duties.began(logIndex(1), term(1));
  duties.applied(logIndex(1), term(1));
  return duties;
}

describe("LeaderDuties: key expiry (F9)", () => {
  it("scans for expired keys only from STREAMS_FORMAT on", () => {
    const scans = (logFormat: number): boolean => {
      const duties = elected({ inForce: { logFormat }, own: {} });
      duties.next();
      return duties.isScanning;
    };
    expect(scans(STREAMS_FORMAT - 1)).to.equal(false);
    expect(scans(STREAMS_FORMAT)).to.equal(true);
  });
});

describe("LeaderDuties: settings (F1)", () => {
  const inForce = { ...DEFAULT_SETTINGS, logFormat: STREAMS_FORMAT, streamsMax: 5 };
  // The defaults have no `streamsMax`, and a node's own settings have no log format.
  const { logFormat: _, ...ownDefaults } = DEFAULT_SETTINGS;
  const proposed = (own: Partial<Settings>) => elected({ inForce, own }).next()?.command ?? null;

  it("proposes the leader's settings only if they differ from the replicated ones", () => {
    const settings = { ...ownDefaults, streamsMax: 6 };
    expect(proposed(settings)).to.deep.equal({ kind: "settingsChange", settings });
    expect(proposed({ ...ownDefaults, streamsMax: 5 })).to.equal(null);
  });

  it("leaves streamsMax alone if the leader's settings do not include it", () => {
    expect(proposed(ownDefaults)).to.equal(null);
  });
});
