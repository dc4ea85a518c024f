import { expect } from "chai";
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { PEER_VERSION_MAX, encodePeerRefusal, encodePeerWelcome } from "@raftkv/protocol";
import { WebSocketServer } from "ws";
import type { WebSocket } from "ws";
import { LaneConnection } from "../../dist/peer/lane.js";
import type { LaneOptions } from "../../dist/peer/lane.js";
import { manualTimers } from "../support/manual-timers.js";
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
  logFormat: 1,
};
const welcome = () => encodePeerWelcome(IDENTITY, PEER_VERSION_MAX);

describe("LaneConnection's states", () => {
  const pass = manualTimers();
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

  /** Dials, and resolves when the peer has the hello. */
  async function dial(options: Partial<LaneOptions> = {}): Promise<void> {
    [events, pings] = [[], 0];
    lane = new LaneConnection({
      lane: "bulk",
      name: "a",
      peerName: "b",
      address: `127.0.0.1:${(server.address() as AddressInfo).port}`,
      frameBytesMax: 1024,
      certificates: null,
      logger: SILENT,
      identity: () => IDENTITY,
      meet: () => null,
      onRefused: (code) => events.push(code),
      onUp: () => events.push("up"),
      onDown: () => events.push("down"),
      onFrame: (bytes) => events.push(bytes.toString()),
      ...options,
    });
    lane.dial();
    [peer] = (await once(server, "connection")) as [WebSocket];
    peer.on("ping", () => (pings += 1));
    await once(peer, "message");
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
