import { createServer } from "node:net";
import type { Server } from "node:net";
import { until } from "@raftkv/kit";
import { freePorts } from "@raftkv/node";
import { PEER_VERSION_MAX, encodePeerWelcome } from "@raftkv/protocol/peer";
import { NameBook } from "@raftkv/protocol/internal/names";
import { expect } from "chai";
import { WebSocketServer } from "ws";
import { LaneConnection } from "../../dist/peer/lane.js";
import { createLogger } from "../../dist/log-lines/logger.js";
import { loggerInto } from "../support/plain-parts.js";

const BASE_OPTIONS = {
  lane: "bulk",
  name: "n1",
  peerName: "n2",
  frameBytesMax: 1024,
  names: new NameBook(),
  certificates: null,
  logger: createLogger("fatal", "n1", () => ({ group: 1, term: 0 })),
  identity: () => {
    throw new Error("nobody is greeted here");
  },
  meet: () => null,
  onRefused: () => undefined,
  onUp: () => undefined,
  onDown: () => undefined,
} as const;

describe("LaneConnection to an invalid address", () => {
  it("reports it without throwing, because the address may come from the log", () => {
    const warnings: string[] = [];
    const lane = new LaneConnection({
      ...BASE_OPTIONS,
      address: "10.0.0.256:7501",
      logger: loggerInto(warnings),
    });
    lane.dial();
    expect(warnings).to.deep.equal(["no connection to n2: Invalid URL: ws://10.0.0.256:7501/v1/peer"]);
    lane.close();
  });

  it("does not repeat its warning", () => {
    const warnings: string[] = [];
    const logger = loggerInto(warnings);
    const lane = new LaneConnection({ ...BASE_OPTIONS, address: "no address", logger });
    lane.dial();
    lane.dial();
    expect(warnings).to.have.length(1);
  });
});

describe("LaneConnection to a peer that was away", () => {
  let server: Server;
  let dials = 0;
  let retries = 0;

  /** A retry timer that never dials, so that only `hurry` can reconnect. */
  function never(_dial: () => void, delayMs: number): NodeJS.Timeout {
    retries += 1;
    return setTimeout(() => undefined, delayMs);
  }

  async function listen(port: number): Promise<void> {
    server = createServer((socket) => {
      dials += 1;
      socket.on("error", () => undefined);
      socket.destroy();
    });
    await new Promise<void>((resolve) => server.listen(port, "127.0.0.1", resolve));
  }

  afterEach(() => {
    server.close();
  });

  it("dials as soon as the peer has dialled in, but only once at a time", async () => {
    const [port = 0] = await freePorts(1);
    const lane = new LaneConnection({ ...BASE_OPTIONS, address: `127.0.0.1:${port}`, retryAfter: never });
    lane.dial();
    await until("the first try to fail", () => retries === 1);
    await listen(port);
    lane.hurry();
    lane.hurry();
    await until("the hurried one to fail", () => retries === 2);
    expect(dials).to.equal(1);
    lane.close();
    lane.hurry();
    expect(dials).to.equal(1);
  });
});

describe("LaneConnection to a peer that disconnects right after each handshake", () => {
  it("backs off, although every handshake succeeds", async () => {
    const delaysMs: number[] = [];
    const retryAfter = (dial: () => void, delayMs: number): NodeJS.Timeout => {
      delaysMs.push(delayMs);
      return setTimeout(dial, delayMs);
    };
    const identity = {
      clusterId: null,
      name: "n1",
      serverId: "1111111111111111",
      advertisePeer: "127.0.0.1:1",
      advertiseClient: "127.0.0.1:2",
      members: [],
      membersIndex: 0,
      restored: null,
      logFormat: 14,
    };
    const [port = 0] = await freePorts(1);
    const server = new WebSocketServer({ host: "127.0.0.1", port });
    server.on("connection", (socket) =>
      socket.on("message", () => {
        socket.send(encodePeerWelcome(identity, PEER_VERSION_MAX));
        socket.close();
      }),
    );
    let ups = 0;
    const options = { ...BASE_OPTIONS, identity: () => identity, onUp: () => (ups += 1) };
    const lane = new LaneConnection({ ...options, address: `127.0.0.1:${port}`, retryAfter });
    lane.dial();
    await until("six connections are lost", () => delaysMs.length >= 6);
    lane.close();
    server.close();
    expect(ups).to.be.at.least(5);
    // The delay doubles from 20 ms to 640 ms, of which the jitter leaves at least half.
    expect(delaysMs[5]).to.be.at.least(300);
  });
});
