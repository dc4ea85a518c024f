// `PeerTransport` keeps one connection per kind of traffic, or "lane", to every other member, and accepts theirs. The
// transport here is n1's. A fake n2 listens on loopback, and a fake `formation` holds the list of members.
import { closeWithTest, standIn, until } from "@raftkv/kit";
import {
  LANES,
  decodeFloorPing,
  encodeFloorPing,
  encodePeerFrame,
  encodeVitalsMessage,
} from "@raftkv/protocol/peer";
import type { AnyLane, PeerIdentity } from "@raftkv/protocol/peer";
import { expect } from "chai";
import { serverId } from "raft-ts";
import { SPACE } from "../../dist/base/space-level.js";
import { FIRST_GROUP } from "../../dist/group/open-group.js";
import { ForeignMembers } from "../../dist/peer/formation/foreign-members.js";
import type { PeerRefusal } from "../../dist/peer/formation/peer-refusals.js";
import { decodePing, encodeSpacePing } from "../../dist/peer/pings.js";
import { PeerTransport } from "../../dist/peer/transport.js";
import type { InitialMember } from "../../dist/settings/node-options.js";
import { parseNodeOptions } from "../../dist/settings/options.js";
import { testDirectory } from "../support/test-directory.js";
import {
  CLUSTER_ID,
  FakeMember,
  LOG_FORMAT_IN_FORCE,
  dialAsMember,
  identityOf,
  isAnswering,
} from "./fake-member.js";

const N2 = serverId("N2");
const STRANGER = serverId("STRANGER");
const OTHER_CLUSTER_ID = "b".repeat(32);
const RAFT_FRAME = encodePeerFrame(FIRST_GROUP, []);
const FULL_DISK = { level: SPACE.deletes, headroomBytes: -1, storeBytes: 5 };

function formationWith(n2Address: string, clusterId: string | null) {
  const n2Record = { name: "n2", serverId: "N2" as string | null, peer: n2Address };
  const members = [{ name: "n1", serverId: "N1", peer: "own address" }, n2Record];
  const formation = {
    formed: clusterId !== null,
    logFormat: LOG_FORMAT_IN_FORCE,
    members,
    record: { name: "n1", serverId: "N1", clusterId, members },
    foreign: new ForeignMembers(),
    callers: { close() {} },
    refusals: { refusedBy() {} },
    identity: () => ({ ...identityOf("n1"), clusterId }),
    member: (id: string) => members.find((member) => member.serverId === id) ?? null,
    serverIdOf: (name: string) => members.find((member) => member.name === name)?.serverId ?? null,
    logFormatOf: () => LOG_FORMAT_IN_FORCE,
    elsewhere: (): string[] => [],
    meet: (): PeerRefusal | null => null,
    foundOlder() {},
  };
  return { formation, n2Record };
}

function optionsWith(initialCluster: InitialMember[]) {
  const given = { name: "n1", listenClient: "127.0.0.1:1", listenPeer: "127.0.0.1:2" };
  const options = parseNodeOptions({ ...given, dataDir: testDirectory(), handshakeTimeoutMs: 60_000 }, {});
  // Only the peer address is opened, on a port that the system picks.
  return { ...options, initialCluster, listenPeer: { host: "127.0.0.1", port: 0 } };
}

/** `events` lists what the transport has told its node. `spare` listens at an address that no member has yet. */
async function setUp({ clusterId = CLUSTER_ID }: { clusterId?: string | null } = {}) {
  const n2 = await FakeMember.listen("n2");
  const spare = await FakeMember.listen("n2");
  const { formation, n2Record } = formationWith(n2.address, clusterId);
  const initialCluster: InitialMember[] = [];
  const raft = { currentTerm: 2, durableTerm: 2, lastTerm: 2, lastIndex: 9, durableIndex: 9, commitIndex: 5 };
  const events: string[] = [];
  const logged = { warnings: [] as string[], errors: [] as string[] };
  const transport = new PeerTransport(
    standIn({
      options: optionsWith(initialCluster),
      formation,
      logger: {
        debug() {},
        info() {},
        warn: (_facts: object, line: string) => logged.warnings.push(line),
        error: (_facts: object, line: string) => logged.errors.push(line),
      },
      status: () => ({ ...raft, base: { index: 0 }, progress: [] }),
      forwarding: () => ({
        onCalls: () => events.push("forwarded calls"),
        onUp() {},
        onDown: () => events.push("forward lane down"),
      }),
      onFrame: () => events.push("raft frame"),
      onDataMessage: (from: string) => events.push(`data message from ${from}`),
      onConnectionLost: (id: string) => events.push(`lost ${id}`),
      onUnreachable: (id: string) => events.push(`unreachable ${id}`),
      onSpaceReport: () => events.push("space"),
      onRemoved: () => events.push("removed"),
      onFailed: ({ code }: { code: string }) => events.push(`failed with ${code}`),
    }),
  );
  const { port } = await closeWithTest(transport).listen();
  const dialIn = (lane: AnyLane, fields: Partial<PeerIdentity> = {}) => dialAsMember(port, lane, fields);

  async function connect(): Promise<void> {
    transport.connect();
    await until("all lanes to n2 are up", () => n2.lanes.size === LANES.length);
  }

  /** Sends a frame to n1 on a new connection, and waits until n1 has handled it. */
  async function deliver(lane: AnyLane, frame: Buffer, fields: Partial<PeerIdentity> = {}): Promise<void> {
    const { socket } = await dialIn(lane, fields);
    socket.send(frame);
    expect(await isAnswering(socket), "the connection stays open").to.equal(true);
  }
  const fakes = { events, formation, initialCluster, logged, n2, n2Record, raft, spare };
  return { ...fakes, connect, deliver, dialIn, transport };
}

describe("PeerTransport", () => {
  describe("when it receives", () => {
    it("passes each frame to the handler of its lane", async () => {
      const { connect, deliver, events } = await setUp();
      await connect();
      await deliver("control", RAFT_FRAME);
      await deliver("snapshot", encodeVitalsMessage({ kind: "clientsRequest", group: FIRST_GROUP, poll: 1 }));
      await deliver("forward", Buffer.from("calls"));
      expect(events).to.deep.equal(["raft frame", "data message from N2", "forwarded calls"]);
    });

    it("ignores the frames of another cluster (R25)", async () => {
      const { deliver, events } = await setUp();
      await deliver("control", RAFT_FRAME, { clusterId: OTHER_CLUSTER_ID });
      expect(events).to.deep.equal([]);
    });

    it("ignores frames while neither end has a cluster (R25)", async () => {
      const { deliver, events } = await setUp({ clusterId: null });
      await deliver("control", RAFT_FRAME, { clusterId: null });
      expect(events).to.deep.equal([]);
    });

    it("keeps a member's report on its disk for as long as its control lane lasts (W14)", async () => {
      const { dialIn, events, transport } = await setUp();
      const { socket } = await dialIn("control");
      socket.ping(encodeSpacePing(FULL_DISK));
      socket.ping(encodeFloorPing({ serverId: N2, term: 1, index: 1 }));
      await until("the report has arrived", () => transport.spaceReports.has(N2));
      await isAnswering(socket);
      expect(transport.spaceReports.get(N2)).to.deep.equal(FULL_DISK);
      socket.terminate();
      await until("the report is dropped", () => transport.spaceReports.size === 0);
      expect(events).to.deep.equal(["space", "lost N2"]);
    });

    it("reports the loss again when the bulk lane ends after the control lane (R4)", async () => {
      const { dialIn, events } = await setUp();
      const [control, bulk] = [await dialIn("control"), await dialIn("bulk")];
      control.socket.terminate();
      await until("the loss is reported", () => events.length === 1);
      bulk.socket.send(RAFT_FRAME);
      bulk.socket.close();
      await until("it is reported again", () => events.length === 3);
      expect(events).to.deep.equal(["lost N2", "raft frame", "lost N2"]);
    });

    it("does not take the end of a bulk lane for the loss of the member (R4)", async () => {
      const { connect, dialIn, events, transport } = await setUp();
      await connect();
      await dialIn("control");
      const { socket } = await dialIn("bulk");
      expect(transport.linkTo("n2")).to.equal("both");
      socket.terminate();
      await until("the end is noticed", () => transport.linkTo("n2") === "one");
      expect(events).to.deep.equal([]);
    });
  });

  describe("when it sends", () => {
    it("reaches a member only once it has answered, and knows no log format before", async () => {
      const { connect, transport } = await setUp();
      transport.connect();
      expect(transport.reaches(N2)).to.equal(false);
      expect(transport.logFormatOf(N2)).to.equal(null);
      expect(transport.logFormatOf(serverId("N1")), "its own").to.equal(LOG_FORMAT_IN_FORCE);
      await connect();
      expect(transport.reaches(N2)).to.equal(true);
      expect(transport.logFormatOf(N2)).to.equal(LOG_FORMAT_IN_FORCE);
    });

    it("drops a frame for a server that is no member", async () => {
      const { transport } = await setUp();
      expect(transport.reaches(STRANGER)).to.equal(false);
      expect(() => transport.send(STRANGER, "control", RAFT_FRAME)).not.to.throw();
    });

    it("calls a link two-way only if the control and bulk lanes are up in both directions", async () => {
      const { connect, dialIn, transport } = await setUp();
      expect(transport.linkTo("n2")).to.equal("none");
      await connect();
      await dialIn("control");
      expect(transport.linkTo("n2")).to.equal("one");
      await dialIn("bulk");
      expect(transport.linkTo("n2")).to.equal("both");
    });

    it("reports its watermark at most every 250 ms, and only if it has risen (R27)", async () => {
      const { connect, n2, raft, transport } = await setUp();
      await connect();
      transport.tick(250);
      raft.commitIndex = 6;
      transport.tick(499);
      raft.commitIndex = 7;
      transport.tick(500);
      transport.tick(750);
      await n2.hasLane("control");
      expect(n2.pings.flatMap((ping) => decodeFloorPing("N1", ping)?.index ?? [])).to.deep.equal([5, 7]);
    });

    it("gives its last report on its disk to a member that connects later (W14)", async () => {
      const { connect, n2, transport } = await setUp();
      transport.reportSpace(FULL_DISK);
      await connect();
      await n2.hasLane("control");
      expect(n2.pings.map((ping) => decodePing("N1", ping))).to.deep.include({
        kind: "space",
        report: FULL_DISK,
      });
    });

    for (const { lane, told } of [
      { lane: "control", told: ["forward lane down"] },
      { lane: "bulk", told: ["unreachable N2"] },
      { lane: "snapshot", told: [] },
    ] as const)
      it(`reports ${told[0] ?? "nothing"} if its ${lane} lane breaks, and dials it again`, async () => {
        const { connect, events, n2, transport } = await setUp();
        await connect();
        await until("the forward lane is up", () => transport.forwardLane("n2")?.open() === true);
        n2.cut(lane);
        await until("the lane is up again", () => n2.lanes.has(lane));
        expect(events).to.deep.equal(told);
      });
  });

  describe("when the members change", () => {
    for (const id of ["N2", null])
      it(`keeps the lanes to an unchanged member whose id is ${id ?? "unknown"}`, async () => {
        const { connect, logged, n2, n2Record, transport } = await setUp();
        n2Record.serverId = id;
        await connect();
        // A stall while dialling may have logged a warning.
        logged.warnings.length = 0;
        transport.connect();
        expect(await n2.hasLane("control")).to.equal(true);
        expect(logged.warnings).to.deep.equal([]);
      });

    it("repeats its handshakes with a member whose id has changed", async () => {
      const { connect, n2, n2Record, transport } = await setUp();
      await connect();
      n2Record.serverId = "SUCCESSOR";
      transport.connect();
      await until("each lane has greeted twice", () => n2.hellos.length === 2 * LANES.length);
    });

    it("cuts no connection while the cluster is forming and ids are still being learned", async () => {
      const { connect, dialIn, n2, n2Record, transport } = await setUp({ clusterId: null });
      n2Record.serverId = null;
      await connect();
      const caller = await dialIn("control", { clusterId: null, serverId: STRANGER });
      n2Record.serverId = "N2";
      transport.connect();
      expect(await n2.hasLane("control")).to.equal(true);
      expect(await isAnswering(caller.socket)).to.equal(true);
    });

    it("keeps the lanes to a server that moves, until it answers at its new address (R21)", async () => {
      const { connect, n2, n2Record, spare, transport } = await setUp();
      await connect();
      spare.answer = "silence";
      n2Record.peer = spare.address;
      transport.connect();
      await until("the new address is dialled", () => spare.hellos.length === LANES.length);
      expect(await n2.hasLane("control")).to.equal(true);
    });

    for (const { what, formerId, newId } of [
      { what: "another server", formerId: "N2", newId: "SUCCESSOR" },
      { what: "a server of unknown id", formerId: null, newId: null },
    ])
      it(`gives up the old address at once if the new one belongs to ${what}`, async () => {
        const { connect, n2, n2Record, spare, transport } = await setUp();
        n2Record.serverId = formerId;
        await connect();
        spare.answer = "silence";
        Object.assign(n2Record, { peer: spare.address, serverId: newId });
        transport.connect();
        expect(transport.linkTo("n2")).to.equal("none");
        expect(await n2.hasLane("control")).to.equal(false);
      });

    it("warns once of a member that answers at another address than its configured one", async () => {
      const { formation, logged, n2, spare, transport } = await setUp();
      n2.answer = "silence";
      formation.elsewhere = () => [spare.address];
      transport.connect();
      await until("the other address has answered", () => spare.lanes.size === LANES.length);
      const advice = `raftkv member update n2 --peer ${spare.address}`;
      expect(logged.warnings.filter((line) => line.includes(advice))).to.have.length(1);
    });

    it("disconnects a removed member in both directions", async () => {
      const { connect, dialIn, formation, n2, transport } = await setUp();
      await connect();
      const incoming = await dialIn("control");
      formation.members.pop();
      transport.connect();
      expect(await n2.hasLane("control")).to.equal(false);
      expect(await isAnswering(incoming.socket)).to.equal(false);
    });

    it("cuts a member that is too old for the log's format, but no other caller (F10)", async () => {
      const { dialIn, transport } = await setUp();
      const tooOld = await dialIn("control", { logFormat: LOG_FORMAT_IN_FORCE - 1 });
      const current = await dialIn("control");
      const waitingToJoin = await dialIn("control", { clusterId: null, serverId: STRANGER });
      transport.connect();
      expect(await isAnswering(tooOld.socket)).to.equal(false);
      expect(await isAnswering(current.socket)).to.equal(true);
      expect(await isAnswering(waitingToJoin.socket)).to.equal(true);
    });

    it("dials nobody after it has left", async () => {
      const { transport } = await setUp();
      transport.leave();
      transport.connect();
      expect(transport.forwardLane("n2")).to.equal(null);
    });
  });

  describe("when a handshake fails", () => {
    const WRONG_CLUSTER = { code: "WRONG_CLUSTER", message: "not of this cluster" } as const;

    it("refuses a member of another cluster, and logs that once (R33)", async () => {
      const { dialIn, formation, logged } = await setUp();
      formation.meet = () => WRONG_CLUSTER;
      for (const lane of LANES) {
        const { welcome } = await dialIn(lane, { clusterId: OTHER_CLUSTER_ID });
        expect(welcome).to.deep.equal({ accepted: false, ...WRONG_CLUSTER });
      }
      expect(formation.foreign.all.map(({ clusterId }) => clusterId)).to.deep.equal([OTHER_CLUSTER_ID]);
      expect(logged.errors).to.have.length(1);
    });

    for (const { when, own, theirs } of [
      { when: "it is of the same cluster", own: CLUSTER_ID, theirs: CLUSTER_ID },
      { when: "it has no cluster", own: CLUSTER_ID, theirs: null },
      { when: "this node has no cluster", own: null, theirs: OTHER_CLUSTER_ID },
    ])
      it(`does not take a refused peer for a foreign member if ${when}`, async () => {
        const { dialIn, formation } = await setUp({ clusterId: own });
        formation.meet = () => WRONG_CLUSTER;
        await dialIn("control", { clusterId: theirs });
        expect(formation.foreign.all).to.deep.equal([]);
      });

    it("probes only the listed nodes that are no members, and notes their cluster (R33)", async () => {
      const { connect, formation, initialCluster, spare } = await setUp();
      const message = `n3 belongs to cluster ${OTHER_CLUSTER_ID}, but n1 to ${CLUSTER_ID}`;
      spare.answer = { code: "WRONG_CLUSTER", message };
      for (const name of ["n1", "n2", "n3"])
        initialCluster.push({ name, host: "127.0.0.1", port: spare.port, witness: false });
      await connect();
      await until("n3 is known as foreign", () => formation.foreign.all.some(({ name }) => name === "n3"));
      expect(new Set(spare.hellos.map(({ to }) => to))).to.deep.equal(new Set(["n3"]));
    });

    for (const { code, isRemoved } of [
      { code: "REMOVED", isRemoved: true },
      { code: "UNKNOWN_MEMBER", isRemoved: false },
    ] as const)
      it(`${isRemoved ? "takes" : "does not take"} the refusal ${code} for its removal`, async () => {
        const { events, formation, n2, transport } = await setUp();
        n2.answer = { code, message: "go away" };
        transport.connect();
        await until("the refusal has arrived", () => transport.whyUnreachable("n2") === "go away");
        expect(events.includes("removed")).to.equal(isRemoved);
        expect(formation.foreign.all).to.deep.equal([]);
      });

    it("fails if a peer remembers a longer log of this node than it has (R27)", async () => {
      const { dialIn, events, raft } = await setUp();
      const floors = [{ serverId: "N1", term: raft.currentTerm, index: raft.lastIndex + 1 }];
      const { welcome } = await dialIn("control", { floors });
      expect(welcome).to.include({ accepted: false, code: "OLDER_COPY" });
      expect(events).to.deep.equal(["failed with OLDER_COPY"]);
    });
  });
});
