import { expect } from "chai";
import { groupId, serverId } from "raft-ts";
import { ClusterClock } from "../../../dist/group/time/cluster-clock.js";
import { configurationWith } from "../../support/core-values.js";
import { SILENT } from "../../support/silent-logger.js";

// `ClusterClock` polls the voters' wall clocks for a time on which a majority agrees, and `isSettled` once a poll has a
// result. `nowMs` takes the last entry's time, and returns the timestamp for the next. In `time`, `passedMs` advances
// all clocks, `jumpMs` only the wall clock, and `suspendedMs` all but the monotonic clock.

/** Builds the leader A, which has begun its first poll at 50,000 on its wall clock. */
function leader(...others: string[]) {
  const time = { passedMs: 0, jumpMs: 0, suspendedMs: 0 };
  const clock = new ClusterClock({
    group: groupId(1),
    self: serverId("A"),
    logger: SILENT,
    configuration: () => configurationWith(["A", ...others].join("")),
    wallMs: () => 50_000 + time.passedMs + time.jumpMs + time.suspendedMs,
    uptimeMs: () => time.passedMs + time.suspendedMs,
    monotonicMs: () => time.passedMs,
    reaches: () => true,
    nameOf: String,
    send() {},
  });
  clock.tick(0);
  return { clock, time, answer: (from: string, wallMs: number) => clock.answered(serverId(from), 0, wallMs) };
}

describe("ClusterClock's tolerance of one second (F11)", () => {
  for (const [ms, isTolerated] of [
    [1_000, true],
    [1_001, false],
  ] as const) {
    const verb = isTolerated ? "accepts" : "rejects";

    it(`${verb} a jump of its own clock by ${ms} ms`, () => {
      const { clock, time } = leader();
      time.jumpMs = ms;
      expect([clock.isSettled, clock.nowMs(0)]).to.deep.equal([isTolerated, isTolerated ? 51_000 : 50_000]);
    });

    it(`${verb} a drift of ${ms} ms while the machine was suspended`, () => {
      const { clock, time } = leader();
      Object.assign(time, { jumpMs: ms, suspendedMs: 9_000 });
      clock.tick(0);
      // The offset is wall time minus monotonic time: 50,000 + 9,000 + 1,000.
      expect(clock.agreedOffsetMs).to.equal(isTolerated ? 60_000 : null);
    });

    it(`${verb} an answer that took ${ms} ms`, () => {
      const { answer, clock, time } = leader("B");
      time.passedMs = ms;
      answer("B", 50_500);
      expect(clock.isSettled).to.equal(isTolerated);
    });

    it(`${verb} a member's clock that is ${ms} ms ahead`, () => {
      const { answer, clock } = leader("B", "C");
      answer("B", 50_000);
      answer("C", 50_000 + ms);
      clock.tick(1_000);
      expect(clock.alarm === null).to.equal(isTolerated);
    });

    it(`${verb} a stamp that is ${ms} ms before the last entry`, () => {
      const { answer, clock } = leader("B");
      // The two clocks disagree, so the leader takes the earliest one that is plausible after an entry at 20,000.
      answer("B", 20_000 - ms);
      expect(clock.nowMs(20_000)).to.equal(isTolerated ? 19_000 : 50_000);
    });
  }
});
