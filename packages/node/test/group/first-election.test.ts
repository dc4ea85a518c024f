import { expect } from "chai";
import type { RaftOptions, RaftRestart } from "raft-ts";
import { skippedTicks } from "../../dist/group/raft-options.js";
import type { NodeOptions } from "../../dist/settings/options.js";

describe("skippedTicks", () => {
  const skipped = (currentTerm: number, electionTimeoutTicks: number): number =>
    skippedTicks(
      { tickMs: 10 } as NodeOptions,
      { electionTimeoutTicks } as RaftOptions,
      { hardState: { currentTerm } } as RaftRestart,
    );

  it("skips all but one tick of the election timeout in term 0, and at most the default 50 ticks", () => {
    expect([9, 50, 300].map((ticks) => skipped(0, ticks))).to.deep.equal([8, 49, 50]);
  });

  it("skips nothing in a later term, when a leader may still be serving", () => {
    expect(skipped(1, 50)).to.equal(0);
  });
});
