// `elected(nowMs, logTimeMs)` starts the leader's clock, and `stampMs(nowMs)` reads it. `nowMs` is monotonic time.

import { expect } from "chai";
import { LogClock } from "@raftkv/fsm";

describe("LogClock (F5)", () => {
  it("returns 0 until it is started", () => {
    const clock = new LogClock();
    expect([clock.stampMs(5), clock.stampMs(5_000), clock.untilMs(1, 5_000)]).to.deep.equal([0, 0, null]);
  });

  it("F5: returns the log time at the election plus the time since, in whole milliseconds", () => {
    const clock = new LogClock();
    clock.elected(1_000.5, 70_000);
    expect(clock.stampMs(1_000.5)).to.equal(70_000);
    expect(clock.stampMs(1_001.4)).to.equal(70_000);
    expect(clock.stampMs(1_003.6)).to.equal(70_003);
    expect(clock.untilMs(70_010, 1_003.6)).to.equal(7);
    expect(clock.untilMs(70_010, 9_999)).to.equal(0);
  });

  it("F5: never goes back within a term, even if the monotonic clock does", () => {
    const clock = new LogClock();
    clock.elected(100, 1_000);
    expect(clock.stampMs(400)).to.equal(1_300);
    expect(clock.stampMs(200)).to.equal(1_300);
  });

  it("F5: forgets time that never reached the log, which would cut renewed leases short", () => {
    const clock = new LogClock();
    clock.elected(100, 1_000);
    // Ten minutes pass without a write. Then another node leads briefly, and grants a lease at log time 1,100.
    expect(clock.stampMs(600_100)).to.equal(601_000);
    clock.deposed();
    // Nor may the old time appear in entries that are encoded before the new term's no-op is applied.
    expect([clock.stampMs(601_000), clock.untilMs(1_301, 601_000)]).to.deep.equal([0, null]);
    clock.elected(601_100, 1_100);
    expect(clock.stampMs(601_105)).to.equal(1_105);
  });

  it("F5: does not count the time during which this node was not the leader", () => {
    const clock = new LogClock();
    clock.elected(0, 0);
    clock.stampMs(500);
    clock.deposed();
    clock.elected(60_000, 800);
    expect(clock.stampMs(60_001)).to.equal(801);
  });
});
