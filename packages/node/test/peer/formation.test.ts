// `Formation` decides which cluster a node belongs to and who its members are. `meet` gives it a peer's handshake, and
// returns a refusal or null. `configured` gives it a configuration from the log, with its index.
// A founder is a node that starts in order to form a new cluster.
import { rmSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { closeWithTest, temporaryDirectory } from "@raftkv/kit";
import { parseNodeOptions } from "@raftkv/node";
import type { PeerIdentity, PeerMember } from "@raftkv/protocol/peer";
import { serverId } from "raft-ts";
import type { Configuration, MemberEntry } from "raft-ts";
import { NOT_THEIRS } from "../../dist/peer/formation/check-peer.js";
import { Formation } from "../../dist/peer/formation/formation.js";
import { createDirectory, openRecord, saveRecord } from "../../dist/data-dir/identity.js";

const PEERS: Readonly<Record<string, string>> = {
  n1: "127.0.0.1:7501",
  n2: "127.0.0.1:7502",
  n3: "127.0.0.1:7503",
};
const id = (name: string): string => name.slice(1).padStart(16, "a");
const [COMMITTED, UNCOMMITTED] = [true, false];

const member = (name: string, more: Partial<PeerMember> = {}): PeerMember => ({
  name,
  serverId: id(name),
  peer: PEERS[name] ?? "127.0.0.1:7599",
  client: "127.0.0.1:7400",
  witness: false,
  ...more,
});

/** Returns the identity that a member of a formed cluster reports. Index 0 means that its founders are unchanged. */
const handshakeOf = (
  name: string,
  members: readonly PeerMember[],
  { membersIndex }: { membersIndex: number },
): PeerIdentity => ({
  clusterId: "c".repeat(32),
  name,
  serverId: id(name),
  advertisePeer: PEERS[name] ?? "",
  advertiseClient: "127.0.0.1:7400",
  members,
  membersIndex,
  restored: null,
  logFormat: 14,
});

/** Returns a configuration in which `members` vote. With null, it has no directory of names and addresses. */
const configuration = (members: readonly PeerMember[] | null): Configuration => {
  const voters = (members ?? []).flatMap(({ serverId: own }) => (own === null ? [] : [serverId(own)]));
  const entries = (members ?? []).map((one): MemberEntry => {
    const { client, name, peer, witness } = one;
    return {
      name,
      id: one.serverId === null ? null : serverId(one.serverId),
      peer,
      client,
      witness,
      willVote: false,
    };
  });
  return {
    voters,
    outgoing: [],
    learners: [],
    witnesses: [],
    autoLeave: false,
    ...(members === null ? {} : { directory: { members: entries, removed: [] } }),
  };
};

const peerOf = (node: Formation, name: string): string | undefined =>
  node.members.find((one) => one.name === name)?.peer;

const withN2At = (all: readonly PeerMember[], peer: string): PeerMember[] =>
  all.map((one) => (one.name === "n2" ? { ...one, peer } : one));

/** Returns the members n1, n2 and n3, where n1 is the server that `node` runs. */
function threeMembersWith(node: Formation): PeerMember[] {
  return [member("n1", { serverId: node.record.serverId }), member("n2"), member("n3")];
}

describe("Formation (R21, R25)", () => {
  let dir: string;
  let events: string[];

  beforeEach(() => {
    dir = temporaryDirectory();
    events = [];
  });
  afterEach(() => rmSync(dir, { recursive: true, force: true }));

  /**
   * Starts a node. A second call with the same name restarts it on the same directory.
   * @param members the entries of `--initial-cluster` without their addresses, such as "n1" or "n3/witness".
   */
  function startNode(
    name: string,
    start: "init" | "join" | "auto",
    members = Object.keys(PEERS),
    more = {},
  ): Formation {
    const place = (member: string): string => {
      const [plain = "", ...kind] = member.split("/");
      return `${plain}=${[PEERS[plain], ...kind].join("/")}`;
    };
    const options = parseNodeOptions(
      {
        name,
        dataDir: join(dir, name),
        [start]: true,
        listenClient: "127.0.0.1:7401",
        listenPeer: PEERS[name] ?? "127.0.0.1:7599",
        initialCluster: members.map(place).join(","),
        witness: members.includes(`${name}/witness`),
        logLevel: "silent",
        ...more,
      },
      {},
    );
    createDirectory(options.dataDir);
    const record = openRecord(options, false);
    const formation = new Formation(options, record, {
      logFormat: 15,
      onFormed: () => events.push("formed"),
      onMembers: () => events.push("members"),
      onRemoved: () => events.push("removed"),
      onIdentity: () => events.push("identity"),
      onFailed: (error) => expect.fail(String(error)),
      whyNotReplaced: () => null,
    });
    closeWithTest(formation.callers);
    return formation;
  }

  it("ignores a cluster that does not list this founder's name", () => {
    const founder = startNode("n1", "init");
    expect(founder.meet(handshakeOf("n2", [member("n2"), member("n3")], { membersIndex: 7 }))).to.equal(
      NOT_THEIRS,
    );
    expect([founder.formed, events]).to.deep.equal([false, []]);
  });

  it("with --cluster-id, joins no other cluster that lists this node (R31)", () => {
    const node = startNode("n1", "auto", undefined, { clusterId: "d".repeat(32) });
    const all = threeMembersWith(node);
    expect(node.meet(handshakeOf("n2", all, { membersIndex: 7 }))?.code).to.equal("WRONG_CLUSTER");
    expect([node.record.clusterId, events]).to.deep.equal([null, []]);
  });

  it("reports a refusal after refusing a cluster, but not after refusing another founder", () => {
    const n1 = startNode("n1", "init", ["n1", "n2"]);
    expect(n1.meet(startNode("n2", "init").identity())?.code).to.equal("WRONG_CLUSTER");
    expect(n1.refusal).to.equal(null);
    n1.meet(handshakeOf("n2", threeMembersWith(n1), { membersIndex: 0 }));
    expect(n1.refusal?.code).to.equal("WRONG_CLUSTER");
  });

  /** Returns n1 after it has joined a cluster whose member list is from log index `membersIndex`. */
  function joined({ membersIndex }: { membersIndex: number }): { node: Formation; all: PeerMember[] } {
    const node = startNode("n1", "join");
    const all = threeMembersWith(node);
    expect(node.meet(handshakeOf("n2", all, { membersIndex }))).to.equal(null);
    expect(node.formed).to.equal(true);
    return { node, all };
  }

  it("forgets a truncated entry's addresses, even if the previous configuration has no directory (R21)", () => {
    const { all, node } = joined({ membersIndex: 0 });
    node.configured(configuration(withN2At(all, "127.0.0.1:7999")), 9, UNCOMMITTED);
    expect(peerOf(node, "n2")).to.equal("127.0.0.1:7999");
    events.length = 0;
    node.configured(configuration(null), 0, COMMITTED);
    expect(peerOf(node, "n2")).to.equal(PEERS["n2"]);
    expect(events, "the others are dialled there").to.deep.equal(["members"]);
  });

  it("forgets a truncated entry's addresses, even if the previous configuration is older than a peer's list (R21)", () => {
    const { all, node } = joined({ membersIndex: 5 });
    node.configured(configuration(withN2At(all, "127.0.0.1:7999")), 9, UNCOMMITTED);
    node.configured(configuration(all), 3, COMMITTED);
    expect(peerOf(node, "n2")).to.equal(PEERS["n2"]);
  });

  it("prefers a peer's committed member list to its own older, uncommitted one (R21)", () => {
    const { all, node } = joined({ membersIndex: 5 });
    node.configured(configuration(withN2At(all, "127.0.0.1:7999")), 9, UNCOMMITTED);
    expect(node.meet(handshakeOf("n3", withN2At(all, "127.0.0.1:7888"), { membersIndex: 12 }))).to.equal(
      null,
    );
    expect(peerOf(node, "n2")).to.equal("127.0.0.1:7888");
    node.configured(configuration(withN2At(all, "127.0.0.1:7777")), 20, UNCOMMITTED);
    expect(node.meet(handshakeOf("n3", withN2At(all, "127.0.0.1:7666"), { membersIndex: 15 }))).to.equal(
      null,
    );
    expect(peerOf(node, "n2"), "a newer one stays").to.equal("127.0.0.1:7777");
  });

  it("joins a cluster that formed and changed its members while this founder was away (R25)", () => {
    const node = startNode("n1", "init");
    const left = [member("n1", { serverId: node.record.serverId }), member("n2")];
    expect(
      node.meet(handshakeOf("n2", [...left, member("n3")], { membersIndex: 0 })),
      "as they formed",
    ).to.equal(null);
    expect(node.formed).to.equal(false);
    expect(node.meet(handshakeOf("n2", left, { membersIndex: 7 }))).to.equal(null);
    expect(events).to.include("formed");
    expect(node.record).to.include({ clusterId: "c".repeat(32), membersIndex: 7, start: "join" });
    expect(node.record.members.map(({ name }) => name)).to.deep.equal(["n1", "n2"]);
  });

  it("records the server that answers at a member's address, and not one that dials in (R25)", () => {
    const { all, node } = joined({ membersIndex: 5 });
    const n3 = handshakeOf("n3", all, { membersIndex: 5 });
    node.meet(n3);
    expect(node.answered("n3")).to.equal(null);
    node.meet(n3, "127.0.0.1:7503");
    expect(node.answered("n3")).to.deep.equal({
      id: id("n3"),
      peer: "127.0.0.1:7503",
      client: n3.advertiseClient,
    });
  });

  it("redials the members only after a handshake with a new address", () => {
    const { all, node } = joined({ membersIndex: 5 });
    events.length = 0;
    node.meet(handshakeOf("n2", all, { membersIndex: 5 }));
    expect(events).to.deep.equal([]);
    node.meet({ ...handshakeOf("n2", all, { membersIndex: 5 }), advertisePeer: "127.0.0.1:7999" });
    expect(events).to.deep.equal(["members"]);
  });

  it("treats a server that a newer list lacks as removed, even if its name is in use again (R25)", () => {
    const { all, node } = joined({ membersIndex: 5 });
    const another = all.map((one) => (one.name === "n1" ? { ...one, serverId: "b".repeat(16) } : one));
    node.meet(handshakeOf("n2", another, { membersIndex: 5 }));
    node.meet(handshakeOf("n2", all, { membersIndex: 9 }));
    expect(events).to.not.include("removed");
    node.meet(handshakeOf("n2", another, { membersIndex: 12 }));
    expect(events).to.include("removed");
  });

  it("refuses a founder with a different member list, names both lists, and forms no cluster (R25)", () => {
    const two = ["n1", "n2"];
    const three = [...two, "n3"];
    const withWitness = [...two, "n3/witness"];
    for (const [own, other] of [
      [two, three],
      [three, two],
      [three, withWitness],
      [withWitness, three],
    ] as const) {
      const n1 = startNode("n1", "init", own);
      const refusal = n1.meet(startNode("n2", "init", other).identity());
      expect(refusal?.code).to.equal("WRONG_CLUSTER");
      expect(refusal?.message)
        .to.contain(`n1 is for a cluster of ${own.join(",")}, n2 is for one of ${other.join(",")}: `)
        .and.to.contain("--initial-cluster");
      expect([n1.formed, n1.serverIdOf("n2")]).to.deep.equal([false, null]);
    }
  });

  it("accepts a corrected list until the cluster has formed, and keeps the ids that it has learned (R25)", () => {
    const before = startNode("n1", "init", ["n1", "n2"]);
    const n2 = startNode("n2", "init", ["n1", "n2"]);
    before.meet(n2.identity());
    expect(before.serverIdOf("n2")).to.equal(n2.record.serverId);
    // n1 restarts twice: with a list without n2, and then with all three.
    startNode("n1", "init", ["n1", "n3"]);
    const n1 = startNode("n1", "init");
    expect(n1.members.map(({ name }) => name)).to.deep.equal(["n1", "n2", "n3"]);
    expect(n1.record.serverId).to.equal(before.record.serverId);
    const another = { ...startNode("n2", "init").identity(), serverId: id("n2") };
    expect(n1.meet(another)?.code, "also after a list without it").to.equal("IDENTITY_CHANGED");
    expect(n1.meet(startNode("n2", "init").identity())).to.equal(null);
  });

  it("discards a confirmation that was given under another list (R25)", () => {
    const n1 = startNode("n1", "init");
    const n2 = startNode("n2", "init");
    n2.meet(n1.identity());
    n1.meet(n2.identity());
    expect(n1.missing).to.deep.equal(["n3"]);
    n1.meet(startNode("n2", "init", ["n1", "n2"]).identity());
    expect(n1.missing).to.deep.equal(["n2", "n3"]);
  });

  it("refuses a cluster that has formed with other members and without this node's confirmation (R25)", () => {
    const n1 = startNode("n1", "init", ["n1", "n2"]);
    const all = threeMembersWith(n1);
    const refusal = n1.meet(handshakeOf("n2", all, { membersIndex: 0 }));
    expect(refusal?.message).to.contain("n2 has formed one of n1,n2,n3");
    expect(n1.formed).to.equal(false);
    expect(startNode("n1", "init").meet(handshakeOf("n2", all, { membersIndex: 0 }))).to.equal(null);
  });

  it("keeps the members that a snapshot was restored for, whatever list the node starts with (R23)", () => {
    const { record } = startNode("n1", "init", ["n1", "n2"]);
    const restored = { index: 7, term: 2, source: "s" };
    saveRecord(join(dir, "n1"), { ...record, restored });
    expect(startNode("n1", "init").members.map(({ name }) => name)).to.deep.equal(["n1", "n2"]);
  });

  it("does not let a founder join a running cluster, and says how to start it instead (R25)", () => {
    const node = startNode("n1", "init");
    const all = [member("n1", { serverId: null }), member("n2"), member("n3")];
    const refusal = node.meet(handshakeOf("n2", all, { membersIndex: 7 }));
    expect(refusal?.code).to.equal("WRONG_CLUSTER");
    expect(refusal?.message).to.contain("--join");
    expect(node.formed).to.equal(false);
  });
});
