import { STREAMS_FORMAT } from "@raftkv/fsm";
import { expect } from "chai";
import { logIndex, term } from "raft-ts";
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

describe("a leader's look for expired keys (F9)", () => {
  it("begins with the log format that has them", () => {
    const scans = (logFormat: number): boolean => {
      const machine = {
        settings: { logFormat },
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
        settings: {},
        time,
        formatOfAll: nothing,
        hashCheckDue: nothing,
        historyKeepMs: () => 0,
        nowMs: () => 0,
      } as never);
      duties.began(logIndex(1), term(1));
      duties.applied(logIndex(1), term(1));
      duties.next();
      return duties.isScanning;
    };
    expect([STREAMS_FORMAT - 1, STREAMS_FORMAT].map(scans)).to.deep.equal([false, true]);
  });
});
