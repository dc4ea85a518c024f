import { expect } from "chai";
import type { NodeRecord } from "../../dist/data-dir/identity.js";
import { FoundingHold } from "../../dist/peer/formation/founding-hold.js";
import { PeerRefusals } from "../../dist/peer/formation/peer-refusals.js";

const EMPTY = { clusterId: null, start: "init", members: [] } as unknown as NodeRecord;

describe("the standing of an empty node with --auto", () => {
  it("waits for its own cluster to replace it, although it refuses a member of another cluster", () => {
    const refusals = new PeerRefusals(true, new FoundingHold());
    refusals.refusedCluster({ code: "WRONG_CLUSTER", message: "n1 joins only another cluster" });
    refusals.refusedBy("n2", { code: "REPLACING", message: "the leader replaces that server" });
    expect(refusals.of(EMPTY)).to.include({ code: "WRONG_CLUSTER" });
    refusals.welcomedCluster();
    expect(refusals.of(EMPTY)).to.include({ code: "REPLACING" });
  });
});
