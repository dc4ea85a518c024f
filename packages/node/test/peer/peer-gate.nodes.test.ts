import { until } from "@raftkv/kit";
import { expect } from "chai";
import { startCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import {
  PEER_NAME_HEADER,
  PEER_PATH,
  PEER_VERSION_MAX,
  PEER_VERSION_MIN,
  decodePeerWelcome,
  encodePeerFrame,
  encodePeerHello,
  peerMessageToWire,
} from "@raftkv/protocol/peer";
import { LOG_FORMAT } from "@raftkv/fsm";
import type { PeerHello, PeerWelcome } from "@raftkv/protocol/peer";
import { encodeFrame, groupId, logIndex, serverId, term } from "raft-ts";
import { WebSocket } from "ws";
import type { NodeStatus } from "@raftkv/node";

describe("the peer address (R25, C6)", () => {
  let nodes: LocalNodes;
  let status: NodeStatus;

  before(async () => {
    nodes = await startCluster({ nodes: 2 });
    status = await nodes.status("n1");
  });
  after(() => nodes.close());

  /** A hello as n2 itself would send it. */
  function honest(): PeerHello {
    const n2 = status.members.find((member) => member.name === "n2");
    return {
      versionMin: PEER_VERSION_MIN,
      versionMax: PEER_VERSION_MAX,
      to: "n1",
      lane: "bulk",
      clusterId: status.clusterId,
      name: "n2",
      serverId: n2?.serverId ?? "",
      advertisePeer: n2?.peer ?? "",
      advertiseClient: n2?.client ?? "",
      members: status.members,
      membersIndex: 0,
      restored: null,
      logFormat: LOG_FORMAT,
    };
  }

  async function dial(
    first: Buffer,
    headers: Record<string, string> = {},
  ): Promise<{ socket: WebSocket; answer: PeerWelcome | null }> {
    const { host, port } = nodes.option("n1").listenPeer;
    const socket = new WebSocket(`ws://${host}:${port}${PEER_PATH}`, { headers, perMessageDeflate: false });
    socket.on("error", () => undefined);
    await new Promise<void>((resolve) => {
      socket.once("open", () => resolve());
      socket.once("close", () => resolve());
    });
    if (socket.readyState !== WebSocket.OPEN) return { socket, answer: null };
    const answer = new Promise<PeerWelcome | null>((resolve) => {
      socket.once("message", (data) => resolve(decodePeerWelcome(data as Buffer)));
      socket.once("close", () => resolve(null));
    });
    socket.send(first);
    return { socket, answer: await answer };
  }

  async function refusalOf(hello: PeerHello): Promise<string> {
    const { socket, answer } = await dial(encodePeerHello(hello));
    socket.terminate();
    return answer === null || answer.accepted ? "none" : answer.code;
  }

  it("accepts a known member", async () => {
    expect(await refusalOf(honest())).to.equal("none");
  });

  it("refuses a known name with another server id, which has lost that member's votes and log", async () => {
    expect(await refusalOf({ ...honest(), serverId: "0123456789abcdef" })).to.equal("IDENTITY_CHANGED");
  });

  it("refuses a peer that knows this node under another id", async () => {
    const members = status.members.map((member) =>
      member.name === "n1" ? { ...member, serverId: "0123456789abcdef" } : member,
    );
    expect(await refusalOf({ ...honest(), members })).to.equal("IDENTITY_CHANGED");
  });

  it("refuses a name that is no member's, and its own", async () => {
    expect(await refusalOf({ ...honest(), name: "n9" })).to.equal("UNKNOWN_MEMBER");
    expect(await refusalOf({ ...honest(), name: "n1" })).to.equal("UNKNOWN_MEMBER");
  });

  it("refuses a wrong cluster id, a hello for another node, and an unsupported version", async () => {
    expect(await refusalOf({ ...honest(), clusterId: "0".repeat(32) })).to.equal("WRONG_CLUSTER");
    expect(await refusalOf({ ...honest(), to: "n3" })).to.equal("WRONG_NODE");
    expect(await refusalOf({ ...honest(), versionMin: 9, versionMax: 9 })).to.equal("UNSUPPORTED_VERSION");
  });

  it("refuses a peer whose log format is too old, and names both formats", async () => {
    const older = { ...honest(), logFormat: LOG_FORMAT - 1, runId: "a".repeat(24) };
    const { answer, socket } = await dial(encodePeerHello(older));
    socket.terminate();
    expect(answer).to.deep.equal({
      accepted: false,
      code: "UNSUPPORTED_VERSION",
      message: `the log of the cluster has format ${LOG_FORMAT}, and n2 understands formats up to ${LOG_FORMAT - 1}: start it with a newer version`,
    });
  });

  it("accepts an upgrade request with the caller's name or none, and refuses a wrong or invalid name (C6)", async () => {
    const takes = async (headers: Record<string, string>): Promise<boolean> => {
      const { answer, socket } = await dial(encodePeerHello(honest()), headers);
      socket.terminate();
      return answer?.accepted === true;
    };
    expect(await takes({})).to.equal(true);
    expect(await takes({ [PEER_NAME_HEADER]: "n2" })).to.equal(true);
    for (const name of ["n3", "", "n2, n2", "../n2", `n${"2".repeat(64)}`, "n\u00e9"])
      expect(await takes({ [PEER_NAME_HEADER]: name }), name).to.equal(false);
  });

  it("closes a connection that begins with garbage", async () => {
    const { answer } = await dial(Buffer.from("garbage"));
    expect(answer).to.equal(null);
  });

  function append(entries: Buffer): Buffer {
    const message = {
      kind: "appendRequest",
      from: serverId(honest().serverId),
      to: serverId(status.serverId),
      // With a stale term, the node only validates the entries' bytes before it rejects the message.
      term: term(0),
      prevLogIndex: logIndex(0),
      prevLogTerm: term(0),
      commitIndex: logIndex(0),
      entries,
    } as const;
    return encodePeerFrame(groupId(1), [peerMessageToWire(message)]);
  }

  const entry = encodeFrame(
    { group: groupId(1), term: term(1), index: logIndex(1), kind: "command" },
    Buffer.from("body"),
  ).bytes;

  /** Sends a frame after a valid handshake, and returns whether the node closes the connection. */
  async function cutBy(frame: Buffer): Promise<boolean> {
    const { socket } = await dial(encodePeerHello(honest()));
    const closed = new Promise<boolean>((resolve) => socket.once("close", () => resolve(true)));
    socket.send(frame);
    // Frames are handled in order, so a pong shows that the frame was accepted.
    const alive = new Promise<boolean>((resolve) => socket.once("pong", () => resolve(false)));
    socket.ping();
    const cut = await Promise.race([closed, alive]);
    socket.terminate();
    return cut;
  }

  it("accepts messages only for its group, and only if the handshake named its cluster (R25)", async () => {
    const later = term((await nodes.leader()).term + 10);
    const ends = { from: serverId(honest().serverId), to: serverId(status.serverId) };
    // A server adopts the later term of a message, so its term shows whether it accepted this one.
    const message = { kind: "heartbeatResponse", ...ends, term: later, readRound: 0, sentMicros: 0 } as const;
    const termAfter = async (clusterId: string | null, group = 1): Promise<number> => {
      const frame = encodePeerFrame(groupId(group), [peerMessageToWire(message)]);
      const { socket, answer } = await dial(encodePeerHello({ ...honest(), clusterId }));
      expect(answer?.accepted, "a member that has not formed yet is greeted").to.equal(true);
      socket.send(frame);
      const taken = new Promise<void>((resolve) => socket.once("pong", () => resolve()));
      socket.ping();
      await taken;
      socket.terminate();
      return (await nodes.status("n1")).term;
    };
    expect(await termAfter(null)).to.be.below(later);
    expect(await termAfter(status.clusterId, 2)).to.be.below(later);
    expect(await termAfter(status.clusterId)).to.be.at.least(later);
    await nodes.leader();
  });

  it("closes the connection for an entry with a wrong checksum, index, length or group (W2)", async () => {
    expect(await cutBy(append(entry)), "whole").to.equal(false);
    const flipped = Buffer.from(entry);
    flipped[33] = (flipped[33] ?? 0) ^ 1;
    expect(await cutBy(append(flipped)), "a flipped bit").to.equal(true);
    expect(await cutBy(append(Buffer.concat([entry, entry]))), "the same entry twice").to.equal(true);
    expect(await cutBy(append(entry.subarray(0, 20))), "cut short").to.equal(true);
    const foreign = encodeFrame(
      { group: groupId(2), term: term(1), index: logIndex(1), kind: "command" },
      Buffer.from("body"),
    ).bytes;
    expect(await cutBy(append(foreign)), "another group's").to.equal(true);
    expect((await nodes.leader()).role, "and the cluster serves").to.equal("leader");
  });

  // This test ends n1, so it comes last.
  it("fails with OLDER_COPY on a member's evidence of lost data, but not on a stranger's or a clone's (R27, R41)", async () => {
    // A floor is a term and index that a server is known to have synced. This one is far beyond the log of n1.
    const floors = [{ serverId: status.serverId, term: 1e6, index: 1e6 }];
    expect(await refusalOf({ ...honest(), clusterId: "0".repeat(32), floors })).to.equal("WRONG_CLUSTER");
    expect(await refusalOf({ ...honest(), floors })).to.equal("WRONG_NODE");
    expect((await nodes.status("n1")).failure).to.equal(null);
    await nodes.kill("n2");
    const failure = await until("n1 fails", async () => {
      await refusalOf({ ...honest(), floors });
      return (await nodes.status("n1")).failure;
    });
    expect(failure).to.include({ code: "OLDER_COPY" });
  });
});
