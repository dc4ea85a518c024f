import { expect } from "chai";
import type { NodeRecord } from "../../dist/data-dir/identity.js";
import { FoundingHold } from "../../dist/peer/founding-hold.js";
import { Standing } from "../../dist/peer/standing.js";

const EMPTY = { clusterId: null, start: "init", members: [] } as unknown as NodeRecord;

describe("the standing of an empty node with --auto", () => {
  it("waits for its own cluster to replace it, although it refuses a member of another cluster", () => {
    const standing = new Standing(true, new FoundingHold());
    standing.refusedCluster({ code: "WRONG_CLUSTER", message: "n1 joins only another cluster" });
    standing.refusedBy("n2", { code: "REPLACING", message: "the leader replaces that server" });
    expect(standing.of(EMPTY)).to.include({ code: "WRONG_CLUSTER" });
    standing.welcomedCluster();
    expect(standing.of(EMPTY)).to.include({ code: "REPLACING" });
  });
});
