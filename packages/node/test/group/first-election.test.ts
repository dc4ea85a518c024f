import { expect } from "chai";
import type { RaftOptions, RaftRestart } from "raft-ts";
import { skippedTicks } from "../../dist/group/raft-options.js";
import type { NodeOptions } from "../../dist/settings/options.js";

describe("the first election timeout", () => {
  const skipped = (currentTerm: number, electionTimeoutTicks: number): number =>
    skippedTicks(
      { tickMs: 10 } as NodeOptions,
      { electionTimeoutTicks } as RaftOptions,
      { hardState: { currentTerm } } as RaftRestart,
    );

  it("is skipped in term 0, short of a campaign and up to the default timeout", () => {
    expect([9, 50, 300].map((ticks) => skipped(0, ticks))).to.deep.equal([8, 49, 50]);
  });

  it("is not skipped after a restart, when a leader may still be serving", () => {
    expect(skipped(1, 50)).to.equal(0);
  });
});
