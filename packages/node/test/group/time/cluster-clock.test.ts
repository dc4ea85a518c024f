import { expect } from "chai";
import { CALENDAR_FORMAT } from "@raftkv/fsm";
import type { Configuration, GroupId, ServerId } from "raft-ts";
import { ClusterClock } from "../../../dist/group/time/cluster-clock.js";
import { LeaderCalendar } from "../../../dist/group/time/leader-calendar.js";

const START_MS = 1_800_000_000_000;
const YEAR_MS = 365 * 86_400_000;

/**
 * The `ClusterClock` of leader "a" in simulated time. Each letter of `voters` is a member, and responses take 10 ms.
 * `errors` says by how many milliseconds each wall clock is off. Members in `older` run a version without clock
 * requests.
 */
class Members {
  nowMs = 5_000;
  /** How long the leader's machine was suspended. Its monotonic clock does not count that time. */
  suspendedMs = 0;
  readonly errors: Record<string, number> = {};
  readonly down = new Set<string>();
  readonly older = new Set<string>();
  readonly asked = new Set<string>();
  readonly warnings: string[] = [];
  readonly clock: ClusterClock;
  #answers: (() => void)[] = [];

  constructor(voters: string, { learners = "", outgoing = "" } = {}) {
    const configuration = {
      voters: voters.split(""),
      learners: learners.split(""),
      outgoing: outgoing.split(""),
    };
    this.clock = new ClusterClock({
      group: 1 as GroupId,
      self: "a" as ServerId,
      configuration: () => configuration as unknown as Configuration,
      logFormatOf: (name) => (this.down.has(name) ? null : CALENDAR_FORMAT - Number(this.older.has(name))),
      nameOf: (name) => name,
      send: (name, { sentMs }) => {
        const wallMs = this.wallMs(name);
        this.asked.add(name);
        this.#answers.push(() => this.clock.answered(name, sentMs, wallMs));
      },
      logger: { info: () => {}, warn: (_: unknown, text: string) => void this.warnings.push(text) } as never,
      wallMs: () => this.wallMs("a"),
      monotonicMs: () => this.nowMs - this.suspendedMs,
      uptimeMs: () => this.nowMs,
    });
  }

  wallMs(name: string): number {
    return START_MS + this.nowMs + (this.errors[name] ?? 0);
  }

  /** Lets time pass, and returns the largest error of the cluster's time during that period. */
  pass(ms: number): number {
    let worstMs = 0;
    for (const endMs = this.nowMs + ms; this.nowMs < endMs;) {
      this.nowMs += 10;
      for (const answer of this.#answers.splice(0)) answer();
      this.clock.tick(this.nowMs - this.suspendedMs);
      if (this.clock.isSettled) worstMs = Math.max(worstMs, Math.abs(this.errorMs()));
    }
    return worstMs;
  }

  /** Returns the cluster's time minus the true time. */
  errorMs(notBeforeMs = 0): number {
    return this.clock.nowMs(notBeforeMs) - START_MS - this.nowMs;
  }

  get isAgreed(): boolean {
    return this.clock.agreedOffsetMs !== null;
  }
}

describe("ClusterClock (F11)", () => {
  for (const errorMs of [YEAR_MS, -YEAR_MS, 3_600_000, -5_000]) {
    for (const name of ["a", "b"]) {
      it(`ignores the clock of ${name} if it is off by ${errorMs} ms, and names it in an alarm`, () => {
        for (const fromStart of [true, false]) {
          const members = new Members("abc");
          if (!fromStart) members.pass(2_500);
          members.errors[name] = errorMs;
          expect(members.pass(3_000)).to.be.at.most(10);
          expect(members.isAgreed).to.equal(true);
          expect(members.clock.alarm).to.match(
            new RegExp(
              `^the clock of ${name} is .* ${errorMs > 0 ? "ahead of" : "behind"} the cluster's time$`,
            ),
          );
          expect(members.warnings).to.have.length(1);
          members.errors[name] = 0;
          expect(members.pass(3_000)).to.be.at.most(10);
          expect(members.clock.alarm).to.equal(null);
        }
      });
    }
  }

  it("is unsettled after a jump of the leader's clock, until the others have responded", () => {
    const members = new Members("abc");
    expect(members.clock.isSettled).to.equal(false);
    members.pass(100);
    expect(members.clock.isSettled).to.equal(true);
    Object.assign(members.errors, { a: YEAR_MS, b: YEAR_MS, c: YEAR_MS });
    expect(members.clock.isSettled).to.equal(false);
    members.pass(20);
    expect(members.clock.isSettled).to.equal(true);
    expect(members.errorMs()).to.equal(YEAR_MS);
  });

  it("does not follow two voters of five, learners, or one half of a joint configuration", () => {
    for (const [members, agreed] of [
      [new Members("abcde"), true],
      [new Members("acd", { learners: "bxy" }), true],
      [new Members("abc", { outgoing: "acd" }), false],
    ] as const) {
      Object.assign(members.errors, { a: YEAR_MS, b: YEAR_MS, x: YEAR_MS, y: YEAR_MS });
      members.pass(3_000);
      expect(members.isAgreed).to.equal(agreed);
      if (agreed) expect(members.errorMs()).to.be.within(-10, 0);
    }
  });

  it("extrapolates the last agreed time while no majority agrees, and raises an alarm", () => {
    for (const spoil of [
      (members: Members) => members.down.add("b"),
      (members: Members) => (members.errors["b"] = -YEAR_MS),
    ]) {
      const members = new Members("abc");
      members.pass(1_500);
      spoil(members);
      members.errors["a"] = YEAR_MS;
      expect(members.pass(4_000)).to.equal(0);
      expect(members.isAgreed).to.equal(false);
      expect(members.clock.alarm)
        .to.include("the clock of a is 365 days ahead")
        .and.include("no majority agrees");
    }
  });

  it("uses the earliest clock that is not before the log's time, if no majority ever agreed", () => {
    for (const errors of [{ a: YEAR_MS }, { a: -YEAR_MS }, { b: YEAR_MS }, { b: -YEAR_MS }]) {
      const members = new Members("abc");
      members.down.add("c");
      Object.assign(members.errors, errors);
      while (!members.clock.isSettled) members.pass(10);
      expect([members.clock.isSettled, members.isAgreed]).to.deep.equal([true, false]);
      expect(members.errorMs(START_MS - 86_400_000), JSON.stringify(errors)).to.be.within(-10, 0);
    }
  });

  it("ignores a response that took longer than a round", () => {
    const members = new Members("abc");
    members.down.add("b").add("c");
    members.pass(10);
    const sentMs = members.nowMs;
    members.nowMs += 1_500;
    members.clock.answered("b" as ServerId, sentMs, members.wallMs("b"));
    expect(members.isAgreed).to.equal(false);
  });

  it("uses the leader's clock if the other voters are too old to be asked", () => {
    const members = new Members("abc");
    members.older.add("b").add("c");
    expect(members.pass(3_000)).to.equal(0);
    expect([members.isAgreed, members.asked.size]).to.deep.equal([true, 0]);
  });

  it("does not fall back on the leader's clock for an older voter if a newer one contradicts it", () => {
    const members = new Members("abcde");
    members.older.add("e");
    members.errors["a"] = YEAR_MS;
    members.pass(6 * 60_000);
    members.down.add("d");
    expect(members.pass(3_000)).to.be.at.most(10);
    expect(members.isAgreed).to.equal(false);
  });

  it("never guesses a time before the log's, even if all known clocks are earlier", () => {
    const members = new Members("abc");
    members.errors["a"] = -YEAR_MS;
    members.down.add("b").add("c");
    members.pass(3_000);
    expect(members.clock.nowMs(START_MS)).to.equal(START_MS);
  });

  it("gives a follower's LeaderCalendar no agreed time, so that it deletes nothing by age", () => {
    const calendar = new LeaderCalendar({ machine: () => null, wallMs: () => START_MS } as never);
    expect([calendar.agreedMs(), calendar.nowMs()]).to.deep.equal([null, START_MS]);
  });

  it("gives a new leader its own clock if the cluster has never agreed on a time", () => {
    const machine = { calendar: { originMs: 0 }, logTimeMs: 60_000 };
    const calendar = new LeaderCalendar({
      machine: () => machine,
      wallMs: () => START_MS,
      monotonicMs: () => 0,
    } as never);
    calendar.began();
    expect(calendar.nowMs()).to.equal(START_MS);
  });

  it("stays agreed through one round without answers, but not through two", () => {
    const members = new Members("abc");
    members.pass(500);
    members.down.add("b").add("c");
    members.pass(2_000);
    expect([members.isAgreed, members.warnings]).to.deep.equal([true, []]);
    members.pass(1_000);
    expect(members.isAgreed).to.equal(false);
  });

  describe("in a cluster of one", () => {
    it("follows a jump of the clock only after five minutes without another jump", () => {
      const members = new Members("a");
      members.pass(1_000);
      members.errors["a"] = YEAR_MS;
      expect(members.pass(4 * 60_000)).to.equal(0);
      members.errors["a"] = 2 * YEAR_MS;
      expect(members.pass(5 * 60_000 - 1_000)).to.equal(0);
      expect(members.isAgreed).to.equal(false);
      members.pass(3_000);
      expect([members.isAgreed, members.errorMs()]).to.deep.equal([true, 2 * YEAR_MS]);
    });

    it("agrees again at once when the clock jumps back", () => {
      const members = new Members("a");
      members.pass(1_000);
      members.errors["a"] = -YEAR_MS;
      expect(members.pass(3_000)).to.equal(0);
      members.errors["a"] = 0;
      members.pass(10);
      expect(members.isAgreed).to.equal(true);
    });

    it("does not take a suspension of the machine for a jump", () => {
      const members = new Members("a");
      members.pass(1_000);
      members.nowMs += 8 * 3_600_000;
      members.suspendedMs = 8 * 3_600_000;
      expect(members.pass(10)).to.equal(0);
      expect(members.isAgreed).to.equal(true);
    });
  });
});
