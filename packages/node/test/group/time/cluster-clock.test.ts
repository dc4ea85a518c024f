import { expect } from "chai";
import type { GroupId, ServerId } from "raft-ts";
import { ClusterClock } from "../../../dist/group/time/cluster-clock.js";
import { configurationWith } from "../../support/core-values.js";
import { loggerInto } from "../../support/silent-logger.js";

const START_MS = 1_800_000_000_000;
const YEAR_MS = 365 * 86_400_000;

/** The `ClusterClock` of leader "a" in simulated time. Each letter of `voters` is a member. Responses take 10 ms. */
class Members {
  nowMs = 5_000;
  /** How long the leader's machine was suspended. Its monotonic clock does not count that time. */
  suspendedMs = 0;
  /** How far each member's wall clock is ahead of the true time. */
  readonly wallErrorMs: Record<string, number> = {};
  readonly down = new Set<string>();
  /** The members that are connected, but whose responses get lost. */
  readonly silent = new Set<string>();
  /** The receiver of each clock request. */
  readonly asked: string[] = [];
  readonly infos: string[] = [];
  readonly warnings: string[] = [];
  readonly clock: ClusterClock;
  #answers: (() => void)[] = [];

  constructor(voters: string, { learners = "", outgoing = "" } = {}) {
    const configuration = configurationWith(voters, { learners, outgoing });
    this.clock = new ClusterClock({
      group: 1 as GroupId,
      self: "a" as ServerId,
      configuration: () => configuration,
      reaches: (name) => !this.down.has(name),
      nameOf: (name) => name,
      send: (name, { sentMs }) => {
        const wallMs = this.wallMs(name);
        this.asked.push(name);
        if (this.silent.has(name)) return;
        this.#answers.push(() => this.clock.answered(name, sentMs, wallMs));
      },
      logger: loggerInto({ info: this.infos, warn: this.warnings }),
      wallMs: () => this.wallMs("a"),
      monotonicMs: () => this.nowMs - this.suspendedMs,
      uptimeMs: () => this.nowMs,
    });
  }

  wallMs(name: string): number {
    return START_MS + this.nowMs + (this.wallErrorMs[name] ?? 0);
  }

  /** Lets time pass, and returns the largest error of the cluster's time during that period. */
  advanceMs(ms: number): { worstErrorMs: number } {
    let worstErrorMs = 0;
    for (const endMs = this.nowMs + ms; this.nowMs < endMs;) {
      this.nowMs += 10;
      for (const answer of this.#answers.splice(0)) answer();
      this.clock.tick(this.nowMs - this.suspendedMs);
      if (this.clock.isSettled) worstErrorMs = Math.max(worstErrorMs, Math.abs(this.clusterErrorMs()));
    }
    return { worstErrorMs };
  }

  /** Returns the cluster's time minus the true time. */
  clusterErrorMs(notBeforeMs = 0): number {
    return this.clock.nowMs(notBeforeMs) - START_MS - this.nowMs;
  }

  get isAgreed(): boolean {
    return this.clock.agreedOffsetMs !== null;
  }
}

describe("ClusterClock (F11)", () => {
  /** Sets one clock wrong and then right again. The cluster's time must stay within a response's 10 ms. */
  function expectIgnoredWithAlarm(members: Members, name: string, errorMs: number): void {
    members.wallErrorMs[name] = errorMs;
    expect(members.advanceMs(3_000).worstErrorMs).to.be.at.most(10);
    expect(members.isAgreed).to.equal(true);
    const direction = errorMs > 0 ? "ahead of" : "behind";
    expect(members.clock.alarm).to.match(
      new RegExp(`^the clock of ${name} is .* ${direction} the cluster's time$`),
    );
    expect(members.warnings).to.have.length(1);
    expect(members.infos).to.deep.equal([]);

    members.wallErrorMs[name] = 0;
    expect(members.advanceMs(3_000).worstErrorMs).to.be.at.most(10);
    expect(members.clock.alarm).to.equal(null);
    expect(members.warnings).to.have.length(1);
    expect(members.infos).to.deep.equal(["the members' clocks agree again"]);
  }

  for (const errorMs of [YEAR_MS, -YEAR_MS, 3_600_000, -5_000]) {
    for (const name of ["a", "b"]) {
      it(`ignores and names the clock of ${name} if it is off by ${errorMs} ms from the start`, () => {
        expectIgnoredWithAlarm(new Members("abc"), name, errorMs);
      });

      it(`ignores and names the clock of ${name} if it jumps by ${errorMs} ms later`, () => {
        const members = new Members("abc");
        members.advanceMs(2_500);
        expectIgnoredWithAlarm(members, name, errorMs);
      });
    }
  }

  it("is unsettled after a jump of the leader's clock, until the others have responded", () => {
    const members = new Members("abc");
    expect(members.clock.isSettled).to.equal(false);
    members.advanceMs(100);
    expect(members.clock.isSettled).to.equal(true);
    Object.assign(members.wallErrorMs, { a: YEAR_MS, b: YEAR_MS, c: YEAR_MS });
    expect(members.clock.isSettled).to.equal(false);
    members.advanceMs(20);
    expect(members.clock.isSettled).to.equal(true);
    expect(members.clusterErrorMs()).to.equal(YEAR_MS);
  });

  it("does not follow two wrong voters of five", () => {
    const members = new Members("abcde");
    Object.assign(members.wallErrorMs, { a: YEAR_MS, b: YEAR_MS });
    members.advanceMs(3_000);
    expect(members.isAgreed).to.equal(true);
    expect(members.clusterErrorMs()).to.be.within(-10, 0);
  });

  it("does not follow learners that share the leader's error", () => {
    const members = new Members("acd", { learners: "bxy" });
    Object.assign(members.wallErrorMs, { a: YEAR_MS, b: YEAR_MS, x: YEAR_MS, y: YEAR_MS });
    members.advanceMs(3_000);
    expect(members.isAgreed).to.equal(true);
    expect(members.clusterErrorMs()).to.be.within(-10, 0);
  });

  it("does not follow a majority of only one half of a joint configuration", () => {
    const members = new Members("abc", { outgoing: "acd" });
    Object.assign(members.wallErrorMs, { a: YEAR_MS, b: YEAR_MS });
    members.advanceMs(3_000);
    expect(members.isAgreed).to.equal(false);
  });

  for (const fault of ["down", "a year behind"])
    it(`extrapolates the last agreed time and raises an alarm if a is a year ahead and b is ${fault}`, () => {
      const members = new Members("abc");
      members.advanceMs(1_500);
      members.wallErrorMs["a"] = YEAR_MS;
      if (fault === "down") members.down.add("b");
      else members.wallErrorMs["b"] = -YEAR_MS;
      expect(members.advanceMs(4_000).worstErrorMs).to.equal(0);
      expect(members.isAgreed).to.equal(false);
      expect(members.clock.alarm)
        .to.include("the clock of a is 365 days ahead")
        .and.include("no majority agrees");
    });

  it("uses the earliest clock that is not before the log's time, if no majority ever agreed", () => {
    for (const errors of [{ a: YEAR_MS }, { a: -YEAR_MS }, { b: YEAR_MS }, { b: -YEAR_MS }]) {
      const members = new Members("abc");
      members.down.add("c");
      Object.assign(members.wallErrorMs, errors);
      while (!members.clock.isSettled) members.advanceMs(10);
      expect([members.clock.isSettled, members.isAgreed]).to.deep.equal([true, false]);
      const logTimeMs = START_MS - 86_400_000;
      expect(members.clusterErrorMs(logTimeMs), JSON.stringify(errors)).to.be.within(-10, 0);
    }
  });

  it("ignores a response that took longer than a round", () => {
    const members = new Members("abc");
    members.down.add("b").add("c");
    members.advanceMs(10);
    const sentMs = members.nowMs;
    members.nowMs += 1_500;
    members.clock.answered("b" as ServerId, sentMs, members.wallMs("b"));
    expect(members.isAgreed).to.equal(false);
  });

  it("never guesses a time before the log's, even if all known clocks are earlier", () => {
    const members = new Members("abc");
    members.wallErrorMs["a"] = -YEAR_MS;
    members.down.add("b").add("c");
    members.advanceMs(3_000);
    expect(members.clock.nowMs(START_MS)).to.equal(START_MS);
  });

  it("stays agreed through one round without answers, but not through two", () => {
    const members = new Members("abc");
    members.advanceMs(500);
    members.down.add("b").add("c");
    members.advanceMs(2_000);
    expect([members.isAgreed, members.warnings]).to.deep.equal([true, []]);
    members.advanceMs(1_000);
    expect(members.isAgreed).to.equal(false);
  });

  it("asks again every 100 ms while no majority responds, and gives up after two rounds", () => {
    const members = new Members("abc");
    members.silent.add("b").add("c");
    members.advanceMs(250);
    expect(members.asked.join("")).to.equal("bc".repeat(3));
    members.advanceMs(1_500);
    expect(members.clock.isSettled).to.equal(false);
    members.advanceMs(500);
    expect(members.clock.isSettled).to.equal(true);
  });

  it("ignores a response to the previous round", () => {
    const members = new Members("abc");
    members.silent.add("b").add("c");
    members.advanceMs(1_100);
    members.clock.answered("b" as ServerId, members.nowMs - 500, members.wallMs("b"));
    expect(members.isAgreed).to.equal(false);
  });

  describe("in a cluster of one", () => {
    it("follows a jump of the clock only after five minutes without another jump", () => {
      const members = new Members("a");
      members.advanceMs(1_000);
      members.wallErrorMs["a"] = YEAR_MS;
      expect(members.advanceMs(4 * 60_000).worstErrorMs).to.equal(0);
      members.wallErrorMs["a"] = 2 * YEAR_MS;
      expect(members.advanceMs(5 * 60_000 - 1_000).worstErrorMs).to.equal(0);
      expect(members.isAgreed).to.equal(false);
      members.advanceMs(3_000);
      expect([members.isAgreed, members.clusterErrorMs()]).to.deep.equal([true, 2 * YEAR_MS]);
    });

    it("agrees again at once when the clock jumps back", () => {
      const members = new Members("a");
      members.advanceMs(1_000);
      members.wallErrorMs["a"] = -YEAR_MS;
      expect(members.advanceMs(3_000).worstErrorMs).to.equal(0);
      members.wallErrorMs["a"] = 0;
      members.advanceMs(10);
      expect(members.isAgreed).to.equal(true);
    });

    it("does not take a suspension of the machine for a jump", () => {
      const members = new Members("a");
      members.advanceMs(1_000);
      members.nowMs += 8 * 3_600_000;
      members.suspendedMs = 8 * 3_600_000;
      expect(members.advanceMs(10).worstErrorMs).to.equal(0);
      expect(members.isAgreed).to.equal(true);
    });
  });
});
