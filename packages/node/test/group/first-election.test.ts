import { expect } from "chai";
import type { Configuration, RaftOptions } from "raft-ts";
import { skippedTicks } from "../../dist/group/raft-options.js";
import type { NodeOptions } from "../../dist/settings/node-options.js";

describe("skippedTicks", () => {
  const skipped = (electionTimeoutTicks: number, lease: object | null = null): number =>
    skippedTicks(
      { tickMs: 10 } as NodeOptions,
      { electionTimeoutTicks } as RaftOptions,
      { lease } as Configuration,
    );

  it("skips all but one tick of the election timeout, and at most the default 50 ticks", () => {
    expect([9, 50, 300].map((ticks) => skipped(ticks))).to.deep.equal([8, 49, 50]);
  });

  it("R19: skips nothing with leader leases", () => {
    expect(skipped(50, { electionTimeoutMicros: 500_000, marginPercent: 10 })).to.equal(0);
  });
});
