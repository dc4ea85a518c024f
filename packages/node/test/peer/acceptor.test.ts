// `PeerAcceptor` listens on a node's peer address. It answers each connection's hello with a welcome or a refusal, and
// then passes the frames on. The node here is n1, and the tests play the peers that dial it.
import { once } from "node:events";
import { closeWithTest, until } from "@raftkv/kit";
import {
  PEER_HELLO_BYTES_MAX,
  PEER_NAME_HEADER,
  PEER_PATH,
  PEER_VERSION_MAX,
  PEER_VERSION_MIN,
  RELAYED_HEADER,
  RELAY_PATH,
  decodePeerWelcome,
  encodePeerHello,
  encodeRelayed,
} from "@raftkv/protocol/peer";
import type { PeerHello } from "@raftkv/protocol/peer";
import { expect } from "chai";
import { WebSocket } from "ws";
import { refuseWithStatus } from "../../dist/net/refuse-upgrade.js";
import { PeerAcceptor } from "../../dist/peer/acceptor.js";
import { peer } from "../support/founders.js";
import { SILENT } from "../support/silent-logger.js";

/** The status with which the fake node answers a relayed client that the acceptor has let through. */
const RELAYED_STATUS = 418;
/** The header and mask of a WebSocket frame of just under 64 KiB. */
const FRAME_HEADER_BYTES = 8;

/** Returns the hello of n2 on the control lane. */
function hello(more: Partial<PeerHello> = {}) {
  const versions = { versionMin: PEER_VERSION_MIN, versionMax: PEER_VERSION_MAX };
  return encodePeerHello({ ...peer(more), ...versions, to: "n1", lane: "control", ...more });
}

/** Sends a hello, and returns "welcome" or the code of the refusal. */
async function greet(socket: WebSocket, frame = hello()): Promise<string> {
  socket.send(frame);
  const [bytes] = (await once(socket, "message")) as [Buffer];
  const answer = decodePeerWelcome(bytes);
  return answer.accepted ? "welcome" : answer.code;
}

/** The node refuses the member n3 as removed, and finds the frame "bad" invalid. */
async function setUp() {
  const events: string[] = [];
  const acceptor = new PeerAcceptor({
    listen: { host: "127.0.0.1", port: 0 },
    certificates: null,
    limits: { handshakeMs: 60_000, waiting: 16, frameBytes: 1024 * 1024 },
    logRepeatMs: 60_000,
    logger: SILENT,
    identity: () => peer({ name: "n1", clusterId: "ours" }),
    meet: ({ name }) => (name === "n3" ? { code: "REMOVED", message: "n3 was removed" } : null),
    onMisdirected: ({ name }) => events.push(`misdirected ${name}`),
    onGreeted: ({ name }) => events.push(`greeted ${name}`),
    onFrame(_peer, bytes) {
      if (bytes.toString() === "bad") throw new Error("the frame is invalid");
      events.push(`frame ${bytes.toString()}`);
    },
    onRelayed: (_request, socket) => refuseWithStatus(socket, `${RELAYED_STATUS} Relayed`),
    onPing: (_peer, data) => events.push(`ping ${data.toString()}`),
    onLost: ({ name }) => events.push(`lost ${name}`),
  });
  const { port } = await closeWithTest(acceptor).listen();
  const open = (path: string, headers: Record<string, string>) => {
    const socket = new WebSocket(`ws://127.0.0.1:${port}${path}`, { headers });
    closeWithTest({ close: () => socket.terminate() });
    return socket.on("error", () => undefined);
  };
  const dial = async (headers: Record<string, string> = {}) => {
    const socket = open(PEER_PATH, headers);
    await once(socket, "open");
    return socket;
  };
  const statusOfUpgrade = (path: string, headers: Record<string, string> = {}) =>
    new Promise<number | undefined>((resolve) => {
      open(path, headers)
        .on("upgrade", ({ statusCode }) => resolve(statusCode))
        .on("unexpected-response", (_request, { statusCode }) => resolve(statusCode));
    });
  return { acceptor, dial, events, statusOfUpgrade };
}

describe("PeerAcceptor", () => {
  it("upgrades only the peer path, and only with a valid name or none", async () => {
    const { statusOfUpgrade } = await setUp();
    expect(await statusOfUpgrade(PEER_PATH)).to.equal(101);
    expect(await statusOfUpgrade(PEER_PATH, { [PEER_NAME_HEADER]: "n2" })).to.equal(101);
    expect(await statusOfUpgrade(PEER_PATH, { [PEER_NAME_HEADER]: "no name!" })).to.equal(400);
    expect(await statusOfUpgrade("/other")).to.equal(421);
  });

  it("takes a relayed client only from a member of its own cluster (R25)", async () => {
    const { statusOfUpgrade } = await setUp();
    const client = { address: "127.0.0.1", port: 1, isCertified: false, commonName: null, isMember: false };
    const relayFrom = (clusterId: string, serverId: string) =>
      statusOfUpgrade(RELAY_PATH, { [RELAYED_HEADER]: encodeRelayed({ clusterId, serverId, client }) });
    expect(await relayFrom("ours", "id-n2")).to.equal(RELAYED_STATUS);
    expect(await relayFrom("theirs", "id-n2")).to.equal(502);
    expect(await relayFrom("ours", "id-n9")).to.equal(502);
  });

  it("welcomes a peer only if the two share a version of the protocol", async () => {
    const { dial } = await setUp();
    const answerTo = async (version: number) =>
      greet(await dial(), hello({ versionMin: version, versionMax: version }));
    expect(await answerTo(PEER_VERSION_MIN - 1)).to.equal("UNSUPPORTED_VERSION");
    expect(await answerTo(PEER_VERSION_MIN)).to.equal("welcome");
    expect(await answerTo(PEER_VERSION_MAX)).to.equal("welcome");
    expect(await answerTo(PEER_VERSION_MAX + 1)).to.equal("UNSUPPORTED_VERSION");
  });

  it("refuses a peer that the node rejects, or that wants another node", async () => {
    const { acceptor, dial, events } = await setUp();
    expect(await greet(await dial(), hello({ name: "n3" }))).to.equal("REMOVED");
    expect(await greet(await dial(), hello({ to: "n9" }))).to.equal("WRONG_NODE");
    expect(events).to.deep.equal(["misdirected n2"]);
    expect(acceptor).to.include({ refused: 2, cutCount: 0 });
  });

  it("gives a refused peer no second hello", async () => {
    const { dial, events } = await setUp();
    const socket = await dial();
    socket.send(hello({ name: "n3" }));
    socket.send(hello());
    await once(socket, "close");
    expect(events).to.deep.equal([]);
  });

  it("cuts a peer whose hello has another name than its upgrade request", async () => {
    const { acceptor, dial } = await setUp();
    expect(await greet(await dial({ [PEER_NAME_HEADER]: "n2" }))).to.equal("welcome");
    const socket = await dial({ [PEER_NAME_HEADER]: "n4" });
    socket.send(hello());
    await once(socket, "close");
    expect(acceptor.cutCount).to.equal(1);
  });

  it("accepts a hello of exactly the largest size (C7)", async () => {
    const { acceptor, dial } = await setUp();
    const padded = (bytes: number) => hello({ advertiseClient: "x".repeat(bytes) });
    const otherBytes = FRAME_HEADER_BYTES + padded(1_000).length - 1_000;
    expect(await greet(await dial(), padded(PEER_HELLO_BYTES_MAX - otherBytes))).to.equal("welcome");
    expect(acceptor.cutCount).to.equal(0);
  });

  for (const isComplete of [false, true])
    it(`cuts a peer once for ${isComplete ? "an invalid" : "an unfinished"} hello that is too large`, async () => {
      const { acceptor, dial } = await setUp();
      const socket = await dial();
      socket.send(Buffer.alloc(PEER_HELLO_BYTES_MAX - FRAME_HEADER_BYTES + 1), { fin: isComplete });
      await once(socket, "close");
      expect(acceptor.cutCount).to.equal(1);
    });

  it("passes frames and pings on only between the hello and an invalid frame (C6)", async () => {
    const { dial, events } = await setUp();
    const socket = await dial();
    socket.ping("early");
    await greet(socket);
    for (const text of ["good", "bad", "late"]) {
      socket.send(text);
      socket.ping(text);
    }
    await until("the peer is lost", () => events.includes("lost n2"));
    expect(events).to.deep.equal(["greeted n2", "frame good", "ping good", "lost n2"]);
  });

  it("cuts only the chosen connections, and reports a lane as lost with its last one", async () => {
    const { acceptor, dial, events } = await setUp();
    const [older, newer] = [await dial(), await dial()];
    await greet(older, hello({ advertisePeer: "older:1" }));
    await greet(newer);
    acceptor.cut(({ advertisePeer }) => advertisePeer === "older:1");
    await once(older, "close");
    newer.send("alive");
    await until("the frame arrives", () => events.includes("frame alive"));
    expect(acceptor.has("id-n2", "control")).to.equal(true);

    newer.terminate();
    await until("the lane is gone", () => !acceptor.has("id-n2", "control"));
    expect(events).to.deep.equal(["greeted n2", "greeted n2", "frame alive", "lost n2"]);
  });
});
