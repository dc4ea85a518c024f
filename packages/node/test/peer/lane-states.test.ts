import { standIn, stoppedClock } from "@raftkv/kit";
import { NameBook } from "@raftkv/protocol/internal/names";
import { expect } from "chai";
import { EventEmitter, once } from "node:events";
import type { AddressInfo } from "node:net";
import { PEER_VERSION_MAX, encodePeerRefusal, encodePeerWelcome } from "@raftkv/protocol/peer";
import { WebSocketServer } from "ws";
import type { WebSocket } from "ws";
import { LaneConnection } from "../../dist/peer/lane.js";
import type { LaneOptions } from "../../dist/peer/lane.js";
import { SILENT } from "../support/silent-logger.js";

// A `LaneConnection` is an outgoing connection to a peer for one kind of traffic, a "lane". It is up once the peer has
// answered its hello with a welcome. The test plays the peer. `meet` returns the node's objection to the peer, or null.

const IDENTITY = {
  clusterId: null,
  name: "a",
  serverId: "1111111111111111",
  advertisePeer: "a:1",
  advertiseClient: "a:2",
  members: [],
  membersIndex: 0,
  restored: null,
  logFormat: 14,
};
const welcome = () => encodePeerWelcome(IDENTITY, PEER_VERSION_MAX);

/** A retry timer that never dials. `nextDelayMs` resolves when the lane next plans a retry. */
function heldRetries() {
  const retries = new EventEmitter();
  return {
    nextDelayMs: async () => ((await once(retries, "planned")) as [number])[0],
    retryAfter: (_dial: () => void, delayMs: number) => {
      retries.emit("planned", delayMs);
      return setTimeout(() => undefined, 0);
    },
  };
}

describe("LaneConnection's states", () => {
  const { pass } = stoppedClock();
  let server: WebSocketServer;
  let lane: LaneConnection;
  let peer: WebSocket;
  let events: string[];
  let pings: number;

  before(() => once((server = new WebSocketServer({ host: "127.0.0.1", port: 0 })), "listening"));
  after(() => server.close());
  afterEach(() => {
    lane.close();
    peer.terminate();
  });

  /** Dials until the peer has the hello. A stall can trip the handshake timeout, which stays real. */
  async function connect(): Promise<void> {
    lane.dial();
    const redials = setInterval(() => lane.hurry(), 100);
    peer = await new Promise<WebSocket>((resolve) => {
      server.on("connection", (socket) => socket.once("message", () => resolve(socket)));
    });
    server.removeAllListeners("connection");
    clearInterval(redials);
  }

  /** Creates the lane, and connects it. */
  async function dial(options: Partial<LaneOptions> = {}): Promise<void> {
    [events, pings] = [[], 0];
    lane = new LaneConnection({
      lane: "bulk",
      name: "a",
      peerName: "b",
      address: `127.0.0.1:${(server.address() as AddressInfo).port}`,
      frameBytesMax: 1024,
      names: new NameBook(),
      certificates: null,
      logger: SILENT,
      identity: () => IDENTITY,
      meet: () => null,
      onRefused: ({ code }) => events.push(code),
      onUp: () => events.push("up"),
      onDown: () => events.push("down"),
      onFrame: (bytes) => events.push(bytes.toString()),
      ...options,
    });
    await connect();
    peer.on("ping", () => (pings += 1));
  }

  /** Sends frames to the lane, and waits until it has read them or has hung up. */
  async function say(...frames: (Uint8Array | string)[]): Promise<void> {
    for (const frame of frames) peer.send(frame);
    peer.ping();
    await new Promise((resolve) => peer.once("pong", resolve).once("close", resolve));
    peer.removeAllListeners("close");
  }

  async function passAnswering(seconds: number): Promise<void> {
    for (let second = 0; second < seconds; second += 1) {
      pass(1_000);
      // The lane's ping arrives within one round trip, and the pong within the next.
      await say();
      await say();
    }
  }

  it("sends frames and pings only between the welcome and the end", async () => {
    await dial();
    lane.ping(Buffer.from("x"));
    expect(lane.send(welcome())).to.equal(false);
    await say(welcome(), "frame");
    lane.ping(Buffer.from("x"));
    expect(lane.send(welcome())).to.equal(true);
    await say();
    expect([events, pings]).to.deep.equal([["up", "frame"], 1]);
    lane.redial();
    expect(lane.send(welcome())).to.equal(false);
  });

  it("takes no welcome after a refusal", async () => {
    await dial();
    await say(encodePeerRefusal("REMOVED", "it was removed"), welcome());
    expect([events, lane.lastError]).to.deep.equal([["REMOVED"], "it was removed"]);
  });

  it("hangs up on a peer that the node rejects", async () => {
    await dial({ meet: () => "a stranger" });
    await say(welcome());
    expect([events, lane.lastError]).to.deep.equal([[], "a stranger"]);
  });

  it("does not come up if meeting the peer has closed it", async () => {
    await dial({
      meet() {
        lane.close();
        return null;
      },
    });
    await say(welcome());
    expect(events).to.deep.equal([]);
  });

  it("passes no frames on once it is closed", async () => {
    await dial({ onUp: () => lane.close() });
    await say(welcome(), "frame");
    expect(events).to.deep.equal([]);
  });

  it("does not hurry to dial a peer that has refused it", async () => {
    const { nextDelayMs, retryAfter } = heldRetries();
    await dial({ retryAfter });
    peer.send(encodePeerRefusal("REMOVED", "it was removed"));
    await nextDelayMs();
    lane.hurry();
    // A new attempt would be broken off by this, and leave its own error.
    lane.redial();
    await new Promise(setImmediate);
    expect(lane.lastError).to.equal("it was removed");
  });

  it("keeps its long backoff if a peer that has refused it answers a ping before any welcome", async () => {
    const { nextDelayMs, retryAfter } = heldRetries();
    await dial({ retryAfter });
    peer.send(encodePeerRefusal("REMOVED", "it was removed"));
    await nextDelayMs();
    await connect();
    peer.pong();
    peer.close();
    // The backoff after a refusal is a second, of which the jitter leaves at least half.
    expect(await nextDelayMs()).to.be.at.least(500);
  });

  it("reports no error and plans no retry if it is closed while it dials", async () => {
    const retryAfter = () => expect.fail("it plans a retry");
    await dial();
    const dialling = new LaneConnection(
      standIn({
        names: new NameBook(),
        address: lane.address,
        name: "a",
        certificates: null,
        logger: SILENT,
        retryAfter,
      }),
    );
    dialling.dial();
    dialling.close();
    await new Promise(setImmediate);
    expect(dialling.lastError).to.equal(null);
  });

  it("drops frames while more than 64 MiB wait to be sent", async () => {
    await dial();
    await say(welcome());
    const frame = encodePeerRefusal("REMOVED", "x".repeat(1024 * 1024));
    // The peer runs in this process, so it reads nothing during the loop. The kernel buffers a few frames.
    let sentMib = 0;
    while (sentMib < 100 && lane.send(frame)) sentMib += 1;
    expect(sentMib).to.be.within(64, 99);
  });

  it("gives up after three unanswered pings", async () => {
    await dial();
    await say(welcome());
    await passAnswering(3);
    // Pings go out after 1, 2 and 3 seconds, and the lane gives up when the fourth is due.
    pass(3_999);
    expect(lane.lastError).to.equal(null);
    pass(1);
    expect(lane.lastError).to.equal("it stopped answering pings");
  });

  for (const [kind, rests] of [
    ["bulk", true],
    ["snapshot", true],
    ["control", false],
  ] as const)
    it(`lets an unused ${kind} lane ${rests ? "rest after four pings" : "ping every second"} (R34)`, async () => {
      await dial({ lane: kind });
      await say(welcome());
      await passAnswering(11);
      // A resting lane sends only every tenth ping, which adds one to the first four.
      expect(pings).to.equal(rests ? 5 : 11);
      lane.redialIfResting();
      expect(lane.send(welcome())).to.equal(!rests);
    });
});
