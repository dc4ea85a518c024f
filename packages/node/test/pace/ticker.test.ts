import { expect } from "chai";
import { TickClock } from "../../dist/pace/ticker.js";

function taken(clock: TickClock, times: readonly number[]): number[] {
  return times.map((nowMs) => clock.take(nowMs));
}

describe("the clock's ticks", () => {
  it("are as many as the time that has passed, however late each turn comes", () => {
    const clock = new TickClock(10, 500, 1_000);
    const everyThirteen = Array.from({ length: 100 }, (_, at) => 1_000 + 13 * (at + 1));
    const sum = taken(clock, everyThirteen).reduce((all, ticks) => all + ticks, 0);
    expect(sum).to.equal(130);
  });

  it("are none before one is due", () => {
    expect(taken(new TickClock(10, 500, 0), [9.9, 10, 10.1, 19.9, 20])).to.deep.equal([0, 1, 0, 0, 1]);
  });

  it("are not made up behind a stall: the leader's heartbeats may lie unread", () => {
    expect(taken(new TickClock(10, 500, 0), [10, 2_010, 2_015, 2_020, 2_041])).to.deep.equal([1, 3, 0, 1, 2]);
  });

  it("never come as a whole election timeout in one turn: a leader's own stall would end its term (R7)", () => {
    expect(taken(new TickClock(100, 300, 0), [100, 400, 500])).to.deep.equal([1, 1, 1]);
    expect(taken(new TickClock(10, 60, 0), [10, 60, 70])).to.deep.equal([1, 2, 1]);
  });

  it("are all made up behind a busy turn where they are short", () => {
    expect(taken(new TickClock(1, 500, 0), [6, 12, 32])).to.deep.equal([6, 6, 20]);
  });
});
