import { expect } from "chai";
import type { NodeRecord } from "../../dist/data-dir/identity.js";
import { PeerRefusals } from "../../dist/peer/formation/peer-refusals.js";

// `PeerRefusals` picks the refusal that a node's health probes report. `refusedCluster` and `welcomedCluster` record
// this node's verdict on a cluster, and `refusedBy` a peer's refusal of this node. REPLACING means that the leader is
// going to give this node the place of a member that lost its data.

const EMPTY = { clusterId: null, start: "init", members: [] } as unknown as NodeRecord;

describe("PeerRefusals of an empty node with --auto", () => {
  it("reports a peer's REPLACING in place of its own WRONG_CLUSTER only after accepting a cluster", () => {
    const refusals = new PeerRefusals(true);
    refusals.refusedCluster({ code: "WRONG_CLUSTER", message: "n1 joins only another cluster" });
    refusals.refusedBy("n2", { code: "REPLACING", message: "the leader replaces that server" });
    expect(refusals.of(EMPTY, { kind: "admission" })).to.include({ code: "WRONG_CLUSTER" });
    refusals.welcomedCluster();
    expect(refusals.of(EMPTY, { kind: "admission" })).to.include({ code: "REPLACING" });
  });
});
