// `LeaderDuties` runs the leader's log time, and chooses the entries that the leader proposes by itself, one at a time.
import { expect } from "chai";
import {
  DEFAULT_SETTINGS,
  DEFAULT_STREAMS_MAX,
  LOG_FORMAT,
  MEMBER_USER,
  NO_SESSION,
  STREAMS_FORMAT,
} from "@raftkv/fsm";
import type { Command, DueKey, Settings } from "@raftkv/fsm";
import { nextTurn } from "@raftkv/base/timers";
import { logIndex, term } from "raft-ts";
import { STOPPING } from "../../../dist/base/refusals.js";
import { SPACE } from "../../../dist/base/space-level.js";
import type { SpaceLevel } from "../../../dist/base/space-level.js";
import { LeaderDuties, isLostOnRestore, isOwn } from "../../../dist/group/leadership/leader-duties.js";

const NO_OP = logIndex(5);
const TERM = term(2);
/** The log time of the last entry before the election. */
const START_MS = 10_000;

const { logFormat: _, ...OWN_DEFAULTS } = DEFAULT_SETTINGS;
const inFormat = (logFormat: number): Settings => ({ ...DEFAULT_SETTINGS, logFormat });

/** Returns a state machine in which nothing is due. It has one revision for each millisecond of log time. */
function idleMachine() {
  return {
    settings: inFormat(LOG_FORMAT),
    calendar: { isHeld: false, skippedMs: 0 },
    users: { enabled: false },
    logTimeMs: START_MS,
    nextDueMs: null as number | null,
    revisionAt: (timeMs: number) => timeMs,
    expiring: {
      takeEarliestMs: () => Infinity,
      between: async () => ({ keys: [] as DueKey[], more: false }),
    },
    streams: { chunksWaiting: 0, needingUpkeep: () => [], upkeep: async () => null, sweep: () => null },
  };
}

/** Returns the duties of a server that has appended its no-op. A test changes `node` and `machine` to make work due. */
function justElected(ownSettings: Partial<Settings> = {}) {
  const machine = idleMachine();
  const node = {
    machine: machine as typeof machine | null,
    nowMs: 0,
    space: SPACE.writes as SpaceLevel,
    formatOfAll: null as number | null,
    hashCheckStart: null as Uint8Array | null,
    calendarCommand: null as Command | null,
    historyKeepMs: 0,
    floor: 0,
  };
  const duties = new LeaderDuties({
    openingStep: () => null,
    machine: () => node.machine,
    settings: { ...OWN_DEFAULTS, ...ownSettings },
    formatOfAll: () => node.formatOfAll,
    hashCheckDue: () => node.hashCheckStart,
    time: { began() {}, ended() {}, due: () => node.calendarCommand, agreedMs: () => null },
    historyKeepMs: () => node.historyKeepMs,
    space: () => node.space,
    floor: () => node.floor,
    nowMs: () => node.nowMs,
  });
  duties.began(NO_OP, TERM);
  /** Returns the command that is due, and ends its proposal without changing the state machine. */
  const takeCommand = (): Command | null => {
    const proposal = duties.next();
    proposal?.refused(STOPPING);
    return proposal?.command ?? null;
  };
  return { duties, machine, node, takeCommand };
}

function caughtUp(ownSettings: Partial<Settings> = {}) {
  const leader = justElected(ownSettings);
  leader.duties.applied(NO_OP, TERM);
  return leader;
}

describe("LeaderDuties", () => {
  describe("at the start of a term", () => {
    it("proposes nothing, and knows no time or format, until its no-op is applied", () => {
      const { duties, takeCommand } = justElected({ leasesMax: 1 });
      duties.applied(logIndex(NO_OP - 1), term(TERM - 1));
      expect(duties).to.include({ hasCaughtUp: false, leaderTimeMs: null, logFormat: null });
      expect(takeCommand()).to.equal(null);
      duties.applied(NO_OP, TERM);
      expect(duties).to.include({ hasCaughtUp: true, leaderTimeMs: START_MS, logFormat: LOG_FORMAT });
      expect(takeCommand()?.kind).to.equal("settingsChange");
    });

    it("does not catch up if another leader's entry replaces its no-op", () => {
      const { duties } = justElected();
      duties.applied(NO_OP, term(TERM + 1));
      expect(duties.hasCaughtUp).to.equal(false);
    });

    it("has one proposal in flight, whatever becomes of a proposal from an earlier term", () => {
      const { duties } = caughtUp({ leasesMax: 1 });
      const earlier = duties.next();
      duties.began(logIndex(NO_OP + 2), term(TERM + 1));
      duties.applied(logIndex(NO_OP + 2), term(TERM + 1));
      const current = duties.next();
      earlier?.refused(STOPPING);
      expect(duties.next()).to.equal(null);
      current?.refused(STOPPING);
      expect(duties.next()).not.to.equal(null);
    });

    it("proposes nothing while its store is damaged", () => {
      const { node, takeCommand } = caughtUp({ leasesMax: 1 });
      node.machine = null;
      expect(takeCommand()).to.equal(null);
    });
  });

  describe("settings and the log format (F1, F10)", () => {
    it("proposes a changed limit on streams only once the log format has streams", () => {
      const { machine, takeCommand } = caughtUp({ streamsMax: 5 });
      machine.settings = inFormat(STREAMS_FORMAT - 1);
      expect(takeCommand()).to.equal(null);
      machine.settings = inFormat(STREAMS_FORMAT);
      expect(takeCommand()).to.deep.equal({
        kind: "settingsChange",
        settings: { ...OWN_DEFAULTS, streamsMax: 5 },
      });
      machine.settings = { ...machine.settings, streamsMax: 5 };
      expect(takeCommand()).to.equal(null);
    });

    it("proposes no limit on streams that is the default, or that the leader was not given", () => {
      expect(caughtUp({ streamsMax: DEFAULT_STREAMS_MAX }).takeCommand()).to.equal(null);
      const { machine, takeCommand } = caughtUp();
      machine.settings = { ...machine.settings, streamsMax: 5 };
      expect(takeCommand()).to.equal(null);
    });

    it("raises the format only if all members are known to support a newer one", () => {
      const { machine, node, takeCommand } = caughtUp();
      machine.settings = inFormat(3);
      for (const formatOfAll of [null, 2, 3]) {
        node.formatOfAll = formatOfAll;
        expect(takeCommand(), `all support ${formatOfAll}`).to.equal(null);
      }
      node.formatOfAll = 4;
      expect(takeCommand()).to.deep.equal({ kind: "settingsChange", settings: { logFormat: 4 } });
    });

    it("does not go beyond its own newest format, even if the members know a newer one", () => {
      const { node, takeCommand } = caughtUp();
      node.formatOfAll = LOG_FORMAT + 1;
      expect(takeCommand()).to.equal(null);
    });

    it("reports no format while it raises the format", () => {
      const { duties, machine, node } = caughtUp();
      machine.settings = inFormat(3);
      node.formatOfAll = 4;
      const raise = duties.next();
      expect(duties.logFormat).to.equal(null);
      raise?.refused(STOPPING);
      expect(duties.logFormat).to.equal(3);
    });

    it("reports the format while it changes another setting", () => {
      const { duties } = caughtUp({ leasesMax: 1 });
      expect(duties.next()?.command.kind).to.equal("settingsChange");
      expect(duties.logFormat).to.equal(LOG_FORMAT);
    });
  });

  describe("log time (F5)", () => {
    it("proposes a clock entry when a lease is due, and not before", () => {
      const { duties, machine, node, takeCommand } = caughtUp();
      machine.nextDueMs = START_MS + 100;
      node.nowMs = 99;
      expect(takeCommand()).to.equal(null);
      expect(duties.isDueWithin(0)).to.equal(false);
      expect(duties.isDueWithin(1)).to.equal(true);
      node.nowMs = 100;
      expect(takeCommand()).to.deep.equal({ kind: "clock" });
    });

    it("proposes the calendar's command (F11)", () => {
      const { node, takeCommand } = caughtUp();
      node.calendarCommand = { kind: "clock" };
      expect(takeCommand()).to.equal(node.calendarCommand);
    });

    it("stands still while the disks are too full for renewals, so that no lease expires", () => {
      const { duties, machine, node, takeCommand } = caughtUp();
      machine.nextDueMs = START_MS + 100;
      node.space = SPACE.none;
      duties.next();
      node.nowMs += 5_000;
      expect(takeCommand()).to.equal(null);
      node.space = SPACE.upkeep;
      expect(takeCommand()).to.equal(null);
      node.nowMs += 30;
      expect(duties.leaderTimeMs).to.equal(START_MS + 30);
    });
  });

  describe("compaction by age", () => {
    const KEEP_MS = 2_000;

    function keepingHistory() {
      const leader = caughtUp();
      leader.node.historyKeepMs = KEEP_MS;
      return leader;
    }

    it("compacts at most 20 times within the time for which history is kept", () => {
      const { node, takeCommand } = keepingHistory();
      expect(takeCommand()).to.deep.equal({ kind: "compact", revision: START_MS - KEEP_MS });
      node.nowMs = KEEP_MS / 20 - 1;
      expect(takeCommand()).to.equal(null);
      node.nowMs += 1;
      expect(takeCommand()?.kind).to.equal("compact");
    });

    it("does not let a compaction that was just refused hold up a hash check", () => {
      const { node, takeCommand } = keepingHistory();
      node.hashCheckStart = Buffer.from("m");
      expect(takeCommand()?.kind).to.equal("compact");
      expect(takeCommand()?.kind).to.equal("hashPart");
    });

    it("does not compact what is compacted already", () => {
      const { node, takeCommand } = keepingHistory();
      node.floor = START_MS - KEEP_MS;
      expect(takeCommand()).to.equal(null);
    });

    it("does not compact while a restore holds the calendar", () => {
      const { machine, takeCommand } = keepingHistory();
      machine.calendar.isHeld = true;
      expect(takeCommand()).to.equal(null);
    });

    it("compacts as the members' own user only if authentication is on", () => {
      expect(keepingHistory().duties.next()?.envelope).to.deep.equal(NO_SESSION);
      const { duties, machine } = keepingHistory();
      machine.users.enabled = true;
      expect(duties.next()?.envelope).to.deep.equal({ ...NO_SESSION, user: MEMBER_USER });
    });
  });

  it("checks the hash of all keys from log format 2 on, and that of a part from format 5 on", () => {
    const { machine, node, takeCommand } = caughtUp();
    node.hashCheckStart = Buffer.from("m");
    const checkIn = (logFormat: number) => {
      machine.settings = inFormat(logFormat);
      return takeCommand();
    };
    expect(checkIn(1)).to.equal(null);
    expect(checkIn(2)).to.deep.equal({ kind: "hashCheck" });
    expect(checkIn(4)).to.deep.equal({ kind: "hashCheck" });
    expect(checkIn(5)).to.deep.equal({ kind: "hashPart", start: node.hashCheckStart });
  });

  it("deletes the expired keys that a scan finds, if there is room for deletions (W12)", async () => {
    const { duties, machine, node, takeCommand } = caughtUp();
    const key = Buffer.from("expired");
    machine.expiring.between = async () => ({ keys: [{ dueMs: 1, key }], more: false });
    machine.settings = inFormat(STREAMS_FORMAT - 1);
    duties.next();
    expect(duties.isScanning, "in a format without expiring keys").to.equal(false);
    machine.settings = inFormat(STREAMS_FORMAT);
    node.space = SPACE.upkeep;
    duties.next();
    expect(duties.isScanning).to.equal(false);
    node.space = SPACE.deletes;
    duties.next();
    await nextTurn();
    expect(takeCommand()).to.deep.equal({ kind: "expire", keys: [key] });
  });
});

describe("isOwn", () => {
  it("tells the results of the leader's own commands from those of clients", () => {
    for (const kind of ["clock", "settingsChange", "hashCheck", "upkeep"] as const)
      expect(isOwn({ kind }), kind).to.equal(true);
    expect(isOwn({ kind: "put" })).to.equal(false);
  });
});

describe("isLostOnRestore", () => {
  it("is true for renewals and session commands, which a restore does not keep", () => {
    for (const kind of ["leaseKeepAlive", "sessionKeepAlive", "sessionOpen", "sessionClose"] as const)
      expect(isLostOnRestore({ kind }), kind).to.equal(true);
    expect(isLostOnRestore({ kind: "leaseGrant" })).to.equal(false);
  });
});
