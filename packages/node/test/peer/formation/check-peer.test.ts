// `otherCluster` and `checkPeer` return why a node refuses a peer's handshake, or null. An operator acts on the advice
// in a refusal, so it must fit the situation. The node here is n1, and `peer()` is a founder n2 that agrees with it.
import { standIn } from "@raftkv/kit";
import type { SomeOf } from "@raftkv/kit";
import { expect } from "chai";
import type { NodeRecord } from "../../../dist/data-dir/records/node-record.js";
import { checkPeer, otherCluster } from "../../../dist/peer/formation/check-peer.js";
import type { Formation } from "../../../dist/peer/formation/formation.js";
import { member, peer, record, three } from "../../support/founders.js";

const FORMED = { clusterId: "ours" };

function nodeWith(fields: Partial<NodeRecord>, state: SomeOf<Formation> = {}): Formation {
  const own = record(fields);
  return standIn({
    record: own,
    members: own.members,
    formed: own.clusterId !== null,
    logFormat: 15,
    lostCluster: null,
    wantedClusterId: null,
    callers: { forbidFounding: false },
    hold: { reason: null },
    wasRemoved: () => false,
    ...state,
  });
}

describe("otherCluster (R31, R33, B10)", () => {
  it("keeps a held or wiped node from founding a cluster, but not from joining one", () => {
    for (const state of [{ hold: { reason: "a backup may exist" } }, { lostCluster: "cluster.json" }]) {
      expect(otherCluster(nodeWith({}, state), peer())?.code).to.equal("WRONG_CLUSTER");
      expect(otherCluster(nodeWith({}, state), peer(FORMED))).to.equal(null);
    }
  });

  it("lets a member with --cluster-id meet an empty node", () => {
    expect(otherCluster(nodeWith(FORMED, { wantedClusterId: "ours" }), peer())).to.equal(null);
  });

  it("admits only the wanted cluster, and says why it is wanted and what the peer has instead", () => {
    const byFlag = nodeWith({}, { wantedClusterId: "ours" });
    const byDamage = nodeWith({ rejoins: "ours" }, { wantedClusterId: "ours" });
    expect(otherCluster(byFlag, peer(FORMED))).to.equal(null);
    expect(otherCluster(byFlag, peer({ clusterId: "theirs" }))?.message).to.contain(
      "(--cluster-id), and n2 belongs to theirs",
    );
    expect(otherCluster(byDamage, peer())?.message).to.contain("has named it), and n2 has no cluster");
  });
});

describe("checkPeer (R25)", () => {
  it("says that a peer may join later only if it is empty and not among the founders", () => {
    const adviceFor = (handshake: object) =>
      checkPeer(nodeWith({}), peer({ members: [...three(), member("n4")], ...handshake }))?.message;
    expect(adviceFor({ name: "n4" })).to.contain("meant to join later");
    expect(adviceFor({ name: "n2" })).to.not.contain("meant to join later");
    expect(adviceFor({ name: "n4", ...FORMED })).to.not.contain("meant to join later");
  });

  it("suggests `member add` only to a member, for an empty peer with a free name", () => {
    const adviceFor = (own: Partial<NodeRecord>, handshake: object) =>
      checkPeer(nodeWith(own), peer(handshake))?.message;
    expect(adviceFor(FORMED, { name: "n4" })).to.contain("raftkv member add n4");
    expect(adviceFor({}, { name: "n4" })).to.not.contain("member add");
    expect(adviceFor(FORMED, { name: "n4", ...FORMED })).to.not.contain("member add");
    expect(adviceFor(FORMED, { name: "n1" })).to.not.contain("member add");
  });

  it("requires an added member to run as the kind that it was added as", () => {
    const check = ({ addedAsWitness = false, runsAsWitness = false }) =>
      checkPeer(
        nodeWith({ ...FORMED, members: three("n2", { serverId: null, witness: addedAsWitness }) }),
        peer({ members: three("n2", { witness: runsAsWitness }) }),
      );
    expect(check({})).to.equal(null);
    expect(check({ addedAsWitness: true, runsAsWitness: true })).to.equal(null);
    expect(check({ addedAsWitness: true })?.message).to.contain("start it with --witness");
    expect(check({ runsAsWitness: true })?.message).to.contain("start it without --witness");
  });

  it("does not judge the kind of a server that it has met before, or that does not list itself", () => {
    const vacant = nodeWith({ ...FORMED, members: three("n2", { serverId: null }) });
    expect(checkPeer(nodeWith(FORMED), peer({ members: three("n2", { witness: true }) }))).to.equal(null);
    expect(checkPeer(vacant, peer({ members: [member("n1")] }))).to.equal(null);
  });
});
