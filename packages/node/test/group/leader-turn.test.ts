import { DEFAULT_SETTINGS, STREAMS_FORMAT } from "@raftkv/fsm";
import type { Settings } from "@raftkv/fsm";
import { expect } from "chai";
import { logIndex, term } from "raft-ts";
import { ROOM } from "../../dist/base/room.js";
import { carryOut } from "../../dist/group/carry-out.js";
import { LeaderDuties } from "../../dist/group/leader-duties.js";

describe("the entries that a leader appends in one turn (C1)", () => {
  it("tell a membership change and a new term their own index, not a neighbour's", () => {
    const told: string[] = [];
    const idle = new Proxy({}, { get: () => () => () => {} });
    const parts = {
      members: { appended: (index: number) => told.push(`change ${index}`) },
      duties: { began: (index: number) => told.push(`term ${index}`), stampMs: () => 0 },
      data: null,
      bodies: idle,
      writes: idle,
      snapshotTasks: idle,
      logWrites: idle,
      outgoing: idle,
    };
    const appended = ["noop", "commands", "configuration", "commands"].map((kind, at) => ({
      kind,
      firstIndex: at + 1,
    }));
    const ready = {
      softState: null,
      write: null,
      apply: null,
      reads: [],
      rejected: [],
      refused: [],
      appended,
    };
    carryOut(ready as never, parts as never, idle as never);
    expect(told).to.deep.equal(["term 1", "change 3"]);
  });
});

/** Returns the duties of a leader that has caught up, and has no work apart from its settings and expired keys. */
function elected(inForce: Partial<Settings>, own: Partial<Settings>): LeaderDuties {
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

describe("a leader's look for expired keys (F9)", () => {
  it("begins with the log format that has them", () => {
    const scans = (logFormat: number): boolean => {
      const duties = elected({ logFormat }, {});
      duties.next();
      return duties.isScanning;
    };
    expect([STREAMS_FORMAT - 1, STREAMS_FORMAT].map(scans)).to.deep.equal([false, true]);
  });
});

describe("a leader's own settings (F1)", () => {
  const inForce = { ...DEFAULT_SETTINGS, logFormat: STREAMS_FORMAT, streamsMax: 5 };
  const { logFormat: _, ...older } = DEFAULT_SETTINGS;
  const proposed = (own: Partial<Settings>) => elected(inForce, own).next()?.command ?? null;

  it("are proposed if they differ from those in force", () => {
    const settings = { ...older, streamsMax: 6 };
    expect(proposed(settings)).to.deep.equal({ kind: "settingsChange", settings });
    expect(proposed({ ...older, streamsMax: 5 })).to.equal(null);
  });

  it("leave the limit on streams alone if they have none", () => {
    expect(proposed(older)).to.equal(null);
  });
});
