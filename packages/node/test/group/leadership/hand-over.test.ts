import { expect } from "chai";
import { HandOver } from "../../../dist/group/leadership/hand-over.js";

// `HandOver` tries to transfer leadership away from a leader whose disk is full or stalled. Here the disk is healthy
// only in the second `staysAt`.

/** Ticks once a second, and returns the seconds at which a transfer was tried. */
function attempts(seconds: number, { leads = true, staysAt = -1 } = {}): number[] {
  const tried: number[] = [];
  let second = 0;
  const handOver = new HandOver({ leads, handOver: () => tried.push(second) });
  for (; second < seconds; second += 1) handOver.tick(second * 1_000, second === staysAt);
  return tried;
}

describe("HandOver (W12)", () => {
  it("doubles the pause between attempts, up to a minute", () => {
    expect(attempts(200)).to.deep.equal([0, 1, 3, 7, 15, 31, 63, 123, 183]);
  });

  it("starts afresh once the leader had no reason to leave", () => {
    expect(attempts(9, { staysAt: 4 })).to.deep.equal([0, 1, 3, 5, 6, 8]);
  });

  it("does nothing on a follower", () => {
    expect(attempts(9, { leads: false })).to.deep.equal([]);
  });
});
