// Founders are the nodes that form a new cluster. With --auto they do so in numbered rounds: if a founder's server id
// changes, they give up on the round and start over in the next. `record` builds this node's state, and `peer` the
// other node's handshake.
import type { PeerIdentity } from "@raftkv/protocol/peer";
import { expect } from "chai";
import { clusterIdOf } from "../../dist/data-dir/identity.js";
import type { NodeRecord } from "../../dist/data-dir/records/node-record.js";
import { checkPeer, otherCluster } from "../../dist/peer/formation/check-peer.js";
import type { Formation } from "../../dist/peer/formation/formation.js";
import type { PeerRefusal } from "../../dist/peer/formation/peer-refusals.js";
import { Founding, hasSameFounders } from "../../dist/peer/formation/founding.js";
import {
  hasMissedRemoval,
  lists,
  memberAddresses,
  withUncommitted,
} from "../../dist/peer/formation/member-lists.js";
import { member, peer, record, three } from "../support/founders.js";

const NAMES = ["n1", "n2", "n3"];
const CHANGED: PeerRefusal = { code: "IDENTITY_CHANGED", message: "" };
const RESTORED = { index: 9, term: 2, source: "backup" };
const inRound = (round: number, nextRound: number, name = "n2") => peer({ name, auto: { round, nextRound } });

describe("founders that disagree (R31)", () => {
  it("confirm each other only with the same complete list, wherever in it the difference is", () => {
    expect(hasSameFounders(record(), peer())).to.equal(true);
    expect(hasSameFounders(record(), peer({ clusterId: clusterIdOf(record()) }))).to.equal(true);
    expect(hasSameFounders(record({ round: 1 }), peer({ clusterId: clusterIdOf(record()) }))).to.equal(false);
    for (const name of NAMES) {
      for (const more of [{ serverId: "other" }, { serverId: null }, { witness: true }])
        expect(hasSameFounders(record(), peer({ members: three(name, more) })), name).to.equal(false);
      const members = three(name, { serverId: null });
      expect(hasSameFounders(record({ members }), peer({ members })), `both lack ${name}`).to.equal(false);
    }
  });

  /** Each row has a title, the peer, the refusal from its identity check, and the expected code and next round. */
  const MEETINGS: [string, PeerIdentity, PeerRefusal | null, string | undefined, number][] = [
    ["agrees", inRound(1, 1), null, undefined, 1],
    ["has another id in this round", inRound(1, 1), CHANGED, "IDENTITY_CHANGED", 2],
    ["has another id in an earlier round", inRound(0, 0), CHANGED, "IDENTITY_CHANGED", 1],
    ["is about to reach this round", inRound(0, 1), null, "IDENTITY_CHANGED", 1],
    ["has given up on this round", inRound(1, 2), null, "IDENTITY_CHANGED", 2],
    [
      "is refused for another reason",
      inRound(1, 5),
      { code: "WRONG_CLUSTER", message: "" },
      "WRONG_CLUSTER",
      1,
    ],
    ["runs without --auto", peer(), CHANGED, "IDENTITY_CHANGED", 1],
  ];
  for (const [what, other, refusal, code, nextRound] of MEETINGS) {
    it(`want round ${nextRound} after round 1 when a peer ${what}`, () => {
      const own = record({ round: 1 });
      const founding = new Founding(own);
      expect(founding.metFounder(own, other, refusal)?.code).to.equal(code);
      expect([founding.nextRound, founding.hasGivenUp(own)]).to.deep.equal([nextRound, nextRound > 1]);
    });
  }

  // `renewed` returns the record for the next round, or null while it is too early. n4 first shows a cluster, which
  // blocks the next round, and then returns without one.
  it("start over only when all have given up, and nobody has a cluster", () => {
    const own = record({ former: [member("n9")] });
    const founding = new Founding(own);
    expect(founding.renewed(own)).to.equal(null);
    founding.metFounder(own, inRound(0, 1, "n3"), null);
    founding.metFounder(own, inRound(0, 0), null);
    expect(founding.renewed(own)).to.equal(null);
    founding.metFounder(own, inRound(0, 1), null);
    founding.metCluster(own, peer({ name: "n4", clusterId: "c", members: [] }));
    expect(founding.renewed(own)).to.equal(null);
    founding.metFounder(own, peer({ name: "n4" }), null);
    const members = [member("n1"), member("n2", { serverId: null }), member("n3", { serverId: null })];
    expect(founding.renewed(own)).to.deep.equal(record({ round: 1, members }));
  });

  it("wait for a peer's cluster only while they are empty and not listed in it", () => {
    const without = peer({ clusterId: "c", members: three("n1", { serverId: "earlier" }) });
    const meets = (own: NodeRecord, other = without) => new Founding(own).metCluster(own, other);
    expect(meets(record())).to.equal(true);
    expect(meets(record({ clusterId: "d" }))).to.equal(false);
    expect(meets(record({ restored: RESTORED }))).to.equal(false);
    expect(meets(record(), { ...without, clusterId: null })).to.equal(false);
    expect(meets(record(), peer({ clusterId: "c" }))).to.equal(false);
  });
});

describe("the checks of a peer's identity (R25)", () => {
  const formation = (own: NodeRecord, more: Partial<Formation> = {}) =>
    ({
      record: own,
      members: own.members,
      formed: own.clusterId !== null,
      logFormat: 15,
      lostCluster: null,
      callers: { forbidFounding: false },
      hold: { reason: null },
      wantedClusterId: null,
      identity: () => peer({}),
      wasRemoved: (id: string) => id === "removed",
      ...more,
    }) as Formation;
  const [FORMED, JOINS] = [{ clusterId: "c" }, { start: "join" }] as const;
  const [GROWN, AUTO] = [{ ...FORMED, membersIndex: 5 }, { auto: { round: 0, nextRound: 0 } }];
  // `three` lists n1 to n3, with one of them changed. This node is n1, and a null id means that it has not been met.
  const [UNMET, EARLIER] = [three("n1", { serverId: null }), three("n1", { serverId: "earlier" })];
  const WITNESS = three("n2", { witness: true });

  // Each row has a title, this node's record, the peer's handshake, and the expected refusal. "At a member" describes
  // this node. A "grown" cluster has changed its members since it formed.
  // prettier-ignore
  const CASES: [string, Partial<NodeRecord>, Partial<PeerIdentity>, string | undefined][] = [
    ["a founder with the same list in another order", {}, { members: three().reverse() }, undefined],
    ["a founder with another kind in the middle of its list", {}, { members: WITNESS }, "WRONG_CLUSTER"],
    ["a founder that was restored", {}, { restored: "backup" }, "WRONG_CLUSTER"],
    ["a founder restored from another backup", { restored: RESTORED }, { restored: "other" }, "WRONG_CLUSTER"],
    ["a restored member, at a joining node", JOINS, { ...GROWN, restored: "backup" }, undefined],
    ["a joining node, at a restored member", { ...FORMED, restored: RESTORED }, {}, undefined],
    ["a grown cluster that never met this founder", {}, { ...GROWN, members: UNMET }, "WRONG_CLUSTER"],
    ["a grown cluster with this founder", {}, { ...GROWN, members: WITNESS }, undefined],
    ["a member whose newer list lacks this member's id", FORMED, { ...GROWN, members: UNMET }, undefined],
    ["a founding list that differs, at a joining node", JOINS, { ...FORMED, members: WITNESS }, undefined],
    ["a member of another cluster", FORMED, { clusterId: "d" }, "WRONG_CLUSTER"],
    ["a removed server", FORMED, { serverId: "removed" }, "REMOVED"],
    ["an older version, at a member", FORMED, { logFormat: 14 }, "UNSUPPORTED_VERSION"],
    ["a release before 0.10.0, at a founder", {}, { logFormat: 13 }, "UNSUPPORTED_VERSION"],
    ["an older version, at a founder", {}, { logFormat: 14 }, undefined],
    ["a peer with this node's name", FORMED, { ...FORMED, name: "n1" }, "UNKNOWN_MEMBER"],
    ["an unknown member that expects this joining node", JOINS, { ...GROWN, name: "n4" }, undefined],
    ["an unknown member that does not expect it", JOINS, { ...GROWN, name: "n4", members: [] }, "UNKNOWN_MEMBER"],
    ["an unknown peer without a cluster, at a joining node", JOINS, { name: "n4" }, "UNKNOWN_MEMBER"],
    ["an unknown member, at a node that has joined", { ...JOINS, ...FORMED }, { ...GROWN, name: "n4" }, "UNKNOWN_MEMBER"],
    ["an unknown member, at a founder", {}, { ...GROWN, name: "n4" }, "UNKNOWN_MEMBER"],
    ["a peer with a new id", {}, { serverId: "new" }, "IDENTITY_CHANGED"],
    ["a founder that met an earlier server of this name", {}, { ...AUTO, members: EARLIER }, "IDENTITY_CHANGED"],
    ["the same with --auto, at a member", FORMED, { ...AUTO, members: EARLIER }, undefined],
    ["the same without --auto, at a member", FORMED, { members: EARLIER }, "IDENTITY_CHANGED"],
    ["an added data member that runs as a witness", { ...FORMED, members: three("n2", { serverId: null }) }, { members: WITNESS }, "WRONG_KIND"],
  ];
  for (const [what, own, other, code] of CASES) {
    it(`${code === undefined ? "accept" : "refuse"} ${what}`, () => {
      expect(checkPeer(formation(record(own)), peer(other))?.code).to.equal(code);
    });
  }

  it("keep a restored node from a running cluster, unless it has founded that one (R23)", () => {
    const refuses = (other: Partial<PeerIdentity>) =>
      otherCluster(formation(record({ restored: RESTORED })), peer(other)) !== null;
    const others = [{ ...FORMED, members: EARLIER }, FORMED, { members: UNMET }];
    expect(others.map(refuses)).to.deep.equal([true, false, false]);
  });
});

describe("lists of members (R21, R25)", () => {
  it("list a server only under its own name and id", () => {
    const own = record({ name: "n2", serverId: "id-n2" });
    const all = [three(), three("n2", { serverId: "other" }), three("n2", { name: "n4" })];
    expect(all.map((members) => lists(peer({ members }), own))).to.deep.equal([true, false, false]);
  });

  it("show a missed removal only if they are of this cluster, and newer by at least one entry", () => {
    const own = record({ clusterId: "c", membersIndex: 5 });
    const later = peer({ clusterId: "c", membersIndex: 6, members: three().slice(1) });
    const others = [{}, { membersIndex: 5 }, { clusterId: "d" }, { members: three() }];
    const missed = others.map((more) => hasMissedRemoval(own, { ...later, ...more }));
    expect(missed).to.deep.equal([true, false, false, false]);
    expect(hasMissedRemoval(record(), { ...later, clusterId: null })).to.equal(false);
  });

  it("keep a server until its removal or replacement is committed", () => {
    const [n1, n2, n3] = [member("n1"), member("n2"), member("n3")];
    expect(withUncommitted(three(), [n1, n3])).to.deep.equal([n1, n3, n2]);
    expect(withUncommitted(three(), three("n2", { serverId: null }))).to.deep.equal(three());
    const moved = three("n2", { peer: "new:7501" });
    expect(withUncommitted(three(), moved)).to.deep.equal(moved);
    const movedUnmet = three("n2", { peer: "new:7501", serverId: null });
    expect(withUncommitted(three("n2", { serverId: null }), movedUnmet)).to.deep.equal(movedUnmet);
  });

  it("tell clients only of data members that have been met", () => {
    const members = [{ client: null }, { serverId: null }, {}, { witness: true }].map((more, at) =>
      member(`n${at}`, { client: "host:7401", ...more }),
    );
    expect(memberAddresses({ members })).to.deep.equal([{ name: "n2", client: "host:7401" }]);
  });
});
