// `Formation` decides from handshakes whether a node founds a cluster, joins one or waits. The node here is n1, and
// knows the server ids of its fellow founders n2 and n3. `peer()` is a handshake of n2 that agrees with it. `meet`
// takes the address that n1 dialled, if it did, and returns a refusal or null.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { closeWithTest, stoppedClock } from "@raftkv/kit";
import { expect } from "chai";
import { serverId } from "raft-ts";
import { clusterIdOf } from "../../../dist/data-dir/identity.js";
import type { NodeRecord } from "../../../dist/data-dir/records/node-record.js";
import { Formation } from "../../../dist/peer/formation/formation.js";
import { member, peer, record, three } from "../../support/founders.js";
import { scratchDirectory } from "../../support/scratch-directory.js";
import { optionsWith } from "../../support/plain-parts.js";

/** This is longer than a node listens for the members of an existing cluster. */
const SILENCE_MS = 2_500;
const RESTORED = { index: 9, term: 2, source: "backup" };
const FIRST_ROUND = { round: 0, nextRound: 0 };
const GIVEN_UP = { round: 0, nextRound: 1 };
/** The id of the cluster that n1, n2 and n3 found together. */
const OWN_CLUSTER = clusterIdOf(record());
const FORMED = { clusterId: OWN_CLUSTER };
const ALONE = { members: [member("n1")] };
/** n2 as a member of a cluster that knows an earlier server under the name n1. */
const CALLER = peer({ clusterId: "old", members: three("n1", { serverId: "earlier" }) });
/** n2 with --auto, after it has lost its disk. */
const WIPED = peer({ serverId: "new", members: three("n2", { serverId: "new" }), auto: FIRST_ROUND });

describe("Formation", () => {
  const directory = scratchDirectory();
  const { pass } = stoppedClock();

  /** `events` records when the node has formed, and when it wants its peers to hear its identity again. */
  function setUp(own: Partial<NodeRecord> = {}, settings: { auto?: boolean; clusterFile?: string } = {}) {
    const events: string[] = [];
    const options = {
      dataDir: directory.path,
      initialCluster: [],
      advertisePeer: { host: "n1", port: 7501 },
      advertiseClient: { host: "n1", port: 7401 },
      ...settings,
    };
    const node = new Formation(optionsWith(options), record(own), {
      logFormat: 15,
      onFormed: () => events.push("formed"),
      onIdentity: () => events.push("identity"),
      onMembers() {},
      onRemoved() {},
      onFailed: (error) => expect.fail(String(error)),
      whyNotReplaced: () => null,
    });
    closeWithTest(node.callers);
    return { events, node };
  }

  describe("of an empty node (R33)", () => {
    it("forms a cluster of one at once, or after listening for an existing cluster", () => {
      const hasty = setUp(ALONE).node;
      hasty.start(false);
      expect(hasty.formed).to.equal(true);

      const careful = setUp(ALONE).node;
      careful.start(true);
      expect(careful.formed).to.equal(false);
      pass(SILENCE_MS);
      expect(careful.formed).to.equal(true);
    });

    it("stops listening if another founder has formed the cluster with its confirmation", () => {
      const { node } = setUp();
      node.start(true);
      node.meet(peer({ name: "n3" }));
      node.meet(peer());
      expect(node.wait.kind).to.equal("listening");
      node.meet(peer(FORMED));
      expect(node.formed).to.equal(true);
    });

    it("remembers a silent caller and its fellows, unless it is joining or was restored", () => {
      const callersAfterSilence = (own: Partial<NodeRecord>) => {
        const { node } = setUp(own);
        node.meet(CALLER);
        pass(SILENCE_MS);
        return node.callers.names;
      };
      expect(callersAfterSilence({})).to.deep.equal(["n2", "n3"]);
      expect(callersAfterSilence({ start: "join" })).to.deep.equal([]);
      expect(callersAfterSilence({ restored: RESTORED })).to.deep.equal([]);
    });

    it("takes neither another founder nor a cluster that knows its id for a caller", () => {
      const { node } = setUp();
      node.meet(peer({ members: three("n1", { serverId: null }) }));
      node.meet(peer(FORMED));
      expect(node.callers.names).to.deep.equal([]);
    });

    it("has lost a cluster only if the cluster file exists and it has no data", () => {
      const clusterFile = join(directory.path, "cluster.json");
      expect(setUp({}, { clusterFile }).node).to.include({ lostCluster: null, isJoining: false });
      writeFileSync(clusterFile, "");
      expect(setUp({}, { clusterFile }).node).to.include({ lostCluster: clusterFile, isJoining: true });
      expect(setUp(FORMED, { clusterFile }).node.lostCluster).to.equal(null);
      expect(setUp({ restored: RESTORED }, { clusterFile }).node.lostCluster).to.equal(null);
    });

    it("with --join, waits for admission even if a peer without a cluster lists it", () => {
      const { events, node } = setUp({ start: "join" });
      node.meet(peer());
      expect(node.wait.kind).to.equal("admission");
      expect(events).to.deep.equal([]);
    });

    it("keeps a founder's confirmation when it refuses another server of that name (R25)", () => {
      const { node } = setUp();
      node.meet(peer());
      expect(node.meet(WIPED)?.code).to.equal("IDENTITY_CHANGED");
      expect(node.missing).to.deep.equal(["n3"]);
    });
  });

  describe("of a node that is held back by a possible backup (B10, B11)", () => {
    it("ends the hold only for a cluster that was founded with this node", () => {
      const { node } = setUp();
      node.hold.reason = "a backup may exist";
      node.meet(peer());
      node.meet(CALLER);
      expect(node.hold.reason).to.equal("a backup may exist");
      node.meet(peer(FORMED));
      expect(node.hold.reason).to.equal(null);
    });

    it("forms no cluster on release before it has started", () => {
      const { events, node } = setUp(ALONE);
      node.release(null);
      expect(events).to.deep.equal([]);
      node.start(false);
      expect(events).to.deep.equal(["formed"]);
    });

    it("gives up its former cluster only if it has restored the backup", () => {
      const { node } = setUp({ start: "join", rejoins: "old" });
      node.release(null);
      expect(node.record).to.include({ start: "join", rejoins: "old" });
      node.release(RESTORED);
      expect(node.record).to.include({ start: "init", restored: RESTORED });
      expect(node.wantedClusterId).to.equal(null);
    });
  });

  describe("of an empty node with --auto (R31)", () => {
    const setUpAuto = (own: Partial<NodeRecord> = {}) => setUp(own, { auto: true });

    it("welcomes an existing cluster, and waits for it until that has lost its data too", () => {
      const { node } = setUpAuto();
      expect(node.meet(CALLER)).to.equal(null);
      pass(SILENCE_MS);
      expect(node.wait.kind).to.equal("admission");

      node.meet(CALLER);
      node.meet(peer({ auto: FIRST_ROUND }));
      pass(SILENCE_MS);
      expect(node.wait).to.deep.equal({ kind: "founders", missing: ["n3"] });
    });

    it("greets its peers again once it knows all founders, which only --auto needs", () => {
      const strangers = {
        members: [member("n1"), member("n2", { serverId: null }), member("n3", { serverId: null })],
      };
      const { events, node } = setUpAuto(strangers);
      node.meet(peer({ ...strangers, auto: FIRST_ROUND }));
      expect(events).to.deep.equal([]);
      node.meet(peer({ ...strangers, name: "n3", auto: FIRST_ROUND }));
      expect(events).to.deep.equal(["identity"]);

      const plain = setUp();
      plain.node.meet(peer());
      expect(plain.events).to.deep.equal([]);
    });

    it("tells its peers when it gives up on a round, and again when it starts the next", () => {
      const { events, node } = setUpAuto();
      node.meet(WIPED);
      node.meet({ ...WIPED, auto: GIVEN_UP });
      expect(node.identity().auto).to.deep.equal(GIVEN_UP);
      expect(events).to.deep.equal(["identity"]);
      node.meet(peer({ name: "n3", auto: GIVEN_UP }));
      expect(node.identity().auto).to.deep.equal({ round: 1, nextRound: 1 });
      expect(events).to.deep.equal(["identity", "identity"]);
    });

    it("neither adopts a cluster of other founders nor gives up its round for it", () => {
      const { node } = setUpAuto();
      expect(node.meet({ ...WIPED, clusterId: "other" })?.code).to.equal("IDENTITY_CHANGED");
      expect(node.formed).to.equal(false);
      expect(node.identity().auto).to.deep.equal(FIRST_ROUND);
    });

    it("adopts its founders' cluster once, and only on the word of a peer with --auto", () => {
      const { events, node } = setUpAuto();
      node.meet(peer(FORMED));
      expect(node.formed).to.equal(false);
      events.length = 0;
      node.meet(peer({ ...FORMED, auto: FIRST_ROUND }));
      node.meet(peer({ ...FORMED, name: "n3", auto: FIRST_ROUND }));
      expect(events).to.deep.equal(["formed"]);
    });

    it("after giving up on its round, adopts that cluster only from a peer that it has dialled", () => {
      const { node } = setUpAuto();
      node.meet(WIPED);
      const n3 = peer({ ...FORMED, name: "n3", auto: FIRST_ROUND });
      node.meet(n3);
      expect(node.formed).to.equal(false);
      node.meet(n3, "n3:7501");
      expect(node.formed).to.equal(true);
    });

    it("joins a cluster that has added it", () => {
      const { node } = setUpAuto();
      node.meet(peer({ clusterId: "grown", membersIndex: 7, auto: FIRST_ROUND }));
      expect(node.record).to.include({ clusterId: "grown", membersIndex: 7, start: "join" });
    });
  });

  describe("of a member (R25)", () => {
    const REMOVED = { code: "REMOVED", message: "n1 was removed" };

    it("takes nothing from another cluster, whether or not that lists it", () => {
      const { node } = setUp(FORMED);
      for (const members of [three(), [member("n2")]])
        expect(node.meet(peer({ clusterId: "other", membersIndex: 7, members }))?.code).to.equal(
          "WRONG_CLUSTER",
        );
      expect(node.record).to.include({ clusterId: OWN_CLUSTER, membersIndex: 0 });
    });

    it("counts as shut out only while a majority of members with data refuse it", () => {
      const { node } = setUp(FORMED);
      node.refusals.refusedBy("n3", REMOVED);
      node.meet(peer({ clusterId: "other" }));
      expect(node.refusal, "its own refusal of a stranger does not count").to.equal(null);
      node.refusals.refusedBy("n2", REMOVED);
      expect(node.refusal).to.include(REMOVED);
      node.meet(WIPED);
      expect(node.refusal).to.equal(null);
    });

    it("reports the number of voters only while it is one of them", () => {
      const { node } = setUp(FORMED);
      node.configured({ voters: ["id-n1", "id-n2"].map(serverId) }, 0, true);
      expect(node.identity().voters).to.equal(2);
      node.configured({ voters: ["id-n2"].map(serverId) }, 0, true);
      expect(node.identity()).to.not.have.property("voters");
    });

    it("offers a member's place only as a voter, and only to a new server with --auto (R30)", () => {
      const { node } = setUp(FORMED);
      expect(node.meet(WIPED, "n2:7501")?.code).to.equal("IDENTITY_CHANGED");
      node.configured({ voters: ["id-n1"].map(serverId) }, 0, true);
      expect(node.meet(peer({ serverId: "new" }), "n2:7501")?.code).to.equal("IDENTITY_CHANGED");
      expect(node.meet(peer({ auto: FIRST_ROUND }), "n2:7501")).to.equal(null);
      expect(node.successorOf("n2")).to.equal(null);

      expect(node.meet(WIPED, "n2:7501")?.code).to.equal("REPLACING");
      expect(node.successorOf("n2")).to.equal("new");
      expect(node.successorOf("n9")).to.equal(null);
    });

    it("knows its own advertised address", () => {
      expect(setUp(FORMED).node.runsAt("id-n1")).to.equal("n1:7501");
    });

    it("overhears a new address only from an acceptable member of its own cluster", () => {
      const overheard = (own: Partial<NodeRecord>, handshake: object) => {
        const { node } = setUp(own);
        node.logFormatRaised(15);
        node.overhear(peer({ advertisePeer: "moved:7501", ...handshake }));
        return node.runsAt("id-n2");
      };
      const withoutN2 = { ...FORMED, members: three("n2", { serverId: null }) };
      expect(overheard(FORMED, FORMED)).to.equal("moved:7501");
      expect(overheard(FORMED, { ...FORMED, logFormat: 14 }), "an outdated version").to.equal(null);
      expect(overheard(FORMED, { clusterId: null }), "an empty peer").to.equal(null);
      expect(overheard({}, { clusterId: null }), "among founders").to.equal(null);
      expect(overheard(withoutN2, FORMED), "a server that the log does not name").to.equal(null);
    });
  });
});
