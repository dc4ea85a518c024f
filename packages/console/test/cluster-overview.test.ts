import { standIn } from "@raftkv/kit";
import { expect } from "chai";
import { Curves } from "../dist/cluster/curves.js";
import type { Vitals } from "../dist/cluster/curves.js";
import { diagnose } from "../dist/cluster/findings.js";
import { membersOf } from "../dist/cluster/members.js";
import type { MemberVitals } from "@raftkv/node";

const NAMES = ["n1", "n2", "n3"];
const NOW_MS = 1_800_000_000_000;
const DAY_MS = 86_400_000;

/** The report of a healthy member of a cluster that n1 leads, with some fields changed. */
function vitalsOf(name: string, status: object = {}, rest: object = {}): Vitals {
  const role = name === "n1" ? "leader" : "follower";
  return standIn({
    status: {
      name,
      role,
      term: 2,
      leader: "n1",
      lastIndex: 9_000,
      members: [],
      failure: null,
      hashAlarm: null,
      ...status,
    },
    members: NAMES.map((each) => ({
      name: each,
      peer: `${each}:7501`,
      role: "voter",
      alive: null,
      lag: null,
    })),
    certificatesEndMs: { client: null, peer: null },
    boundsMs: [1, 2, 10],
    samples: [],
    marks: [],
    ...rest,
  }) satisfies Vitals;
}

/** A member that has answered. `status` and `rest` override fields of its report. */
function up(name: string, status: object = {}, rest: object = {}, clockAheadMs = 0): MemberVitals {
  return { name, state: "answered", clockAheadMs, vitals: vitalsOf(name, status, rest) };
}

const down = (name: string, reason = "connect ECONNREFUSED"): MemberVitals => ({
  name,
  state: "unreachable",
  reason,
});

/** Diagnoses the cluster as seen by the first member in `all`. */
function diagnosisOf(all: readonly MemberVitals[], writesPerSecond = 0) {
  const node = all[0]?.name ?? "";
  return diagnose({ members: membersOf(all), node, isAuto: false, writesPerSecond, nowMs: NOW_MS });
}

describe("the diagnosis of a cluster", () => {
  const certificate = (days: number) => ({
    certificateEnd: { atMs: NOW_MS + days * DAY_MS, issuer: null },
  });
  // Each row has n3's report, the expected finding, and a pattern for its reason and advice.
  for (const [third, title, says] of [
    [down("n3"), "n3 is down", /Nothing listens at its peer address, n3:7501.*raftkv member replace n3/],
    [down("n3", "it stopped answering pings"), "n3 is down", /n3:7501: it stopped answering pings/],
    [{ name: "n3", state: "late" }, "n3 does not answer", /paused or overloaded/],
    [up("n3", { lastIndex: 10 }), "n3 is lagging", /lacks 8,990 log entries.*raftkv top/],
    [
      up("n3", { healing: "the store is damaged" }),
      "n3 is healing its store",
      /^The store is damaged\. Wait/,
    ],
    [up("n3", { failure: { message: "the log failed" } }), "n3 has failed", /^The log failed\. Keep/],
    [up("n3", { diskFull: true }), "n3 has a full disk", /Never delete files/],
    [up("n3", { diskLow: "bytes" }), "n3 is short of disk space", /Free or add disk space/],
    [up("n3", certificate(6)), "n3 has a certificate that expires within a week", /raftkv setup renew/],
    [up("n3", certificate(-1)), "n3 has an expired certificate", /raftkv setup renew/],
    [up("n3", { hashAlarm: "n2 differs" }), "replicas differ", /^n2 differs\. Keep/],
  ] as const) {
    it(`says that ${title}, with ${says.source}`, () => {
      const { findings, text } = diagnosisOf([up("n1"), up("n2", certificate(8)), third]);
      expect(text).to.equal(`The cluster is serving, but ${title}.`);
      expect(`${findings[0]?.reason} ${findings[0]?.advice}`).to.match(says);
    });
  }

  const backup = (changes: object = {}) => ({
    backup: { location: "/mnt/a", lagMs: 120_000, revision: 7, failure: null, ...changes },
  });
  // Each row has the status fields of the leader and of n3, and the expected findings.
  for (const [leader, third, titles] of [
    [backup(), backup(), []],
    [backup(), { backup: null, witness: true }, []],
    [backup(), { backup: null, history: null }, []],
    [backup(), { backup: null, history: {} }, ["n3 has no backup"]],
    [{ backup: null, history: {} }, backup(), ["n1 has no backup"]],
    [backup(), backup({ location: "/mnt/b" }), ["n3 backs up elsewhere"]],
    [backup(), backup({ failure: { code: "BACKUP_FULL", message: "full" } }), ["n3 cannot use the backup"]],
    [backup(), backup({ lagMs: 120_001 }), ["n3 does not see the backup grow"]],
    [backup({ lagMs: 120_001 }), backup({ lagMs: 120_001 }), ["the backup is behind"]],
  ] as const)
    it(`says ${titles[0] ?? "nothing"} if n3 reports ${JSON.stringify(third)}`, () => {
      const { findings } = diagnosisOf([up("n1", leader), up("n2", backup()), up("n3", third)]);
      expect(findings.map(({ title }) => title)).to.deep.equal(titles);
    });

  it("does not call a follower lagging for the entries of the last two seconds", () => {
    expect(diagnosisOf([up("n1"), up("n2"), up("n3", { lastIndex: 10 })], 5_000).level).to.equal("good");
  });

  it("passes on the leader's alarms, and says that a leader with a full disk refuses writes", () => {
    const history = { alarm: "history has no limit; to keep one hour of it, run: raftkv admin history 1h" };
    const alarms = { clockAlarm: "the clock of n2 is off", expiryHeld: true, history, diskFull: true };
    const { findings, level, text } = diagnosisOf([up("n1", alarms), up("n2"), up("n3")]);
    expect([level, text]).to.deep.equal([
      "bad",
      "The cluster refuses writes, because the disk of n1 is full.",
    ]);
    expect(findings.map(({ reason }) => reason)).to.include.members([
      "The clock of n2 is off.",
      "History has no limit.",
    ]);
    expect(findings.map(({ title }) => title)).to.include("expiry is suspended");
  });

  it("names a listed member of another cluster once, whichever members have met it (R33)", () => {
    const foreignMembers = [{ name: "n4", peer: "10.0.0.4:7501", clusterId: "other" }];
    const { findings } = diagnosisOf([up("n1"), up("n2", { foreignMembers }), up("n3", { foreignMembers })]);
    expect(findings.map(({ title }) => title)).to.deep.equal(["n4 is of another cluster"]);
  });

  it("distinguishes a leader that only this node cannot reach from one that is down", () => {
    const { text } = diagnosisOf([up("n2", { leader: null }), down("n1"), up("n3")]);
    expect(text).to.equal("The cluster is serving, but n1 is cut off from n2.");
  });

  it("counts a voter as up if the leader reaches it, whether or not it answers this node", () => {
    const hearing = (...alive: boolean[]) =>
      up("n1", {}, { members: NAMES.map((name, at) => ({ name, role: "voter", alive: alive[at] })) });
    const cut = diagnosisOf([up("n2"), hearing(true, true, false), up("n3", { leader: null })]);
    expect(cut.text).to.equal("The cluster is serving, but n3 is cut off from the leader.");
    expect(cut.detail).to.contain("2 of 3 voters are up. The next failure would stop the cluster.");
    expect(diagnosisOf([up("n3", { leader: null }), down("n1"), up("n2")]).detail).to.contain("2 of 3");
    const slow = diagnosisOf([
      hearing(true, true, true),
      { name: "n2", state: "late" },
      { name: "n3", state: "late" },
    ]);
    expect(slow.detail).to.contain("all 3 voters are up");
  });

  it("reports a lost majority if this node still names a leader but reaches no other member", () => {
    expect(diagnosisOf([up("n2"), down("n1"), down("n3")]).text).to.equal("The cluster has no majority.");
  });

  it("ignores a deposed leader, and tells an election from a lost majority", () => {
    const voting = { term: 3, leader: null };
    expect(diagnosisOf([up("n1"), up("n2", voting), down("n3")]).text).to.equal(
      "The cluster is electing a leader.",
    );
    const alone = diagnosisOf([up("n2", voting), down("n1"), down("n3")]);
    expect(alone.text).to.equal("The cluster has no majority.");
    expect(alone.findings[0]?.advice).to.contain("delete nothing");
    expect(alone.findings.map(({ advice }) => advice).join()).not.to.contain("replace");
  });

  it("takes the lag from the leader, unless the member has never answered that leader", () => {
    const members = [0, 7, 9_000].map((lag, at) => ({ name: NAMES[at], role: "voter", lag }));
    const lags = membersOf([up("n1", {}, { members }), down("n2"), down("n3")]).map(({ lag }) => lag);
    expect(lags).to.deep.equal([0, 7, null]);
  });

  it("blames this node's own clock if the others agree with each other", () => {
    const members = membersOf([up("n1"), up("n2", {}, {}, -5_000), up("n3", {}, {}, -5_000)]);
    expect(members.map(({ clockAheadMs }) => clockAheadMs)).to.deep.equal([5_000, 0, 0]);
  });
});

describe("Curves, the time series of the charts", () => {
  const start = { second: 100, kind: "start", text: "started" };
  const election = (second: number) => ({ second, kind: "election", text: "n1 was elected in term 2" });
  /** A member's report with one sample. `writeTimes` counts the writes in each latency bucket of `boundsMs`. */
  const report = (name: string, writeTimes: number[], marks: object[] = [start]) =>
    [
      name,
      vitalsOf(name, {}, { marks, samples: [{ second: 101, reads: 2, writeTimes, readTimes: [] }] }),
    ] as const;

  it("counts a sample once if a new estimate of its member's clock moves it to another second", () => {
    const curves = new Curves();
    for (const second of [101, 102]) {
      const samples = [{ second, reads: 0, writeTimes: [500], readTimes: [] }];
      curves.update(new Map([["n1", vitalsOf("n1", {}, { marks: [start], samples })]]), {
        fromSecond: 100,
        lastSecond: 103,
        stampMs: second,
      });
    }
    expect(curves.pointsSince(0).map(([, writes]) => writes)).to.deep.equal([0, 0, 500, 0]);
  });

  it("computes quantiles over all members' writes, from the start of the first member on", () => {
    const curves = new Curves();
    curves.update(new Map([report("n1", [90]), report("n2", [0, 0, 10])]), {
      fromSecond: 0,
      lastSecond: 101,
      stampMs: 1,
    });
    // A point is [second, writes, reads, write p50, write p99, read p50, read p99].
    expect(curves.pointsSince(0)).to.deep.equal([
      [100, 0, 0, null, null, null, null],
      [101, 100, 4, 0.556, 9.2, null, null],
    ]);
  });

  it("keeps a dead member's samples, returns only recomputed points, and drops them after ten minutes", () => {
    const curves = new Curves();
    curves.update(new Map([report("n1", [5]), report("n2", [1])]), {
      fromSecond: 0,
      lastSecond: 101,
      stampMs: 1,
    });
    curves.update(new Map([report("n2", [1])]), { fromSecond: 101, lastSecond: 102, stampMs: 2 });
    expect(curves.pointsSince(1).map((point) => point.slice(0, 2))).to.deep.equal([
      [101, 6],
      [102, 0],
    ]);
    curves.update(new Map([report("n2", [1], [])]), { fromSecond: 0, lastSecond: 900, stampMs: 3 });
    expect(curves.pointsSince(0)).to.have.length(600);
    expect(curves.marks).to.deep.equal([]);
  });

  it("lists an election once, however many members saw it", () => {
    const curves = new Curves();
    const reports = [report("n1", [], [election(101)]), report("n2", [], [election(100)])];
    curves.update(new Map(reports), { fromSecond: 0, lastSecond: 101, stampMs: 1 });
    expect(curves.marks).to.deep.equal([election(100)]);
  });
});
