import { createSecureContext } from "node:tls";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { createServer as createTlsServer } from "node:https";
import type { AddressInfo } from "node:net";
import { closeWithTest, pemFile, until } from "@raftkv/kit";
import {
  DEFAULT_LIMITS,
  PROTOCOL_VERSION_MAX,
  answerHello,
  decodeClientFrame,
  decodeHello,
  encodeLeaderNotice,
  encodeMembersNotice,
  encodeReplies,
  putReply,
  requestBytes,
  putRequest,
} from "@raftkv/protocol";
import { NameBook } from "@raftkv/protocol/internal/names";
import { expect } from "chai";
import { WebSocketServer } from "ws";
import type { WebSocket } from "ws";
import { Connection } from "../../dist/transport/connection.js";
import { requestWith, settingsWith, DEAF } from "../support/plain-parts.js";
import type { FrameSession, Outgoing } from "../../dist/transport/frame-builder.js";

// `Connection` is a client's WebSocket to one node. It sends a hello, is open after the node's welcome, and packs
// requests into frames.

// Every request is sent as this put of 100,000 bytes.
const WIRE = putRequest(1, 0, Buffer.from("k"), Buffer.alloc(100_000));
const read = (id: number): Outgoing => requestWith({ toWire: () => WIRE }, { id });
const write = (id: number, session: FrameSession | null): Outgoing =>
  Object.assign(requestWith({ isWrite: true, toWire: () => WIRE }, { id }), { session });

/** Makes the server welcome its next client and then stay silent. Returns the number of requests in each frame. */
function welcomeNextClient(server: WebSocketServer, version: number, limits: object): number[] {
  const node = {
    clusterId: "own",
    nodeName: "n1",
    leader: null,
    members: [],
    limits: { ...DEFAULT_LIMITS, ...limits },
  };
  const requestsPerFrame: number[] = [];
  server.once("connection", (client) =>
    client.once("message", (hello: Buffer) => {
      client.send(answerHello({ ...decodeHello(hello), versionMax: version }, node).bytes);
      client.on("message", (frame: Buffer) => {
        const { refused, requests } = decodeClientFrame(frame, DEFAULT_LIMITS);
        requestsPerFrame.push(refused.length + requests.length);
      });
    }),
  );
  return requestsPerFrame;
}

const SETTINGS = settingsWith({
  connectTimeoutMs: 60_000,
  silenceTimeoutMs: 60_000,
  maxBufferedBytes: 1e6,
  maxFrameBytes: DEFAULT_LIMITS.frameBytes,
});

interface DialOptions {
  readonly version?: number;
  readonly limits?: object;
  readonly settings?: object;
}

describe("Connection", () => {
  let server: WebSocketServer;
  beforeEach(async () => {
    server = new WebSocketServer({ host: "127.0.0.1", port: 0 });
    await once(server, "listening");
  });
  afterEach(async () => {
    for (const client of server.clients) client.terminate();
    await new Promise((resolve) => server.close(resolve));
  });

  /**
   * Dials the server, which announces `version` and `limits`. The client has `settings`. `outcome` resolves with
   * "open", or with the code of the error that prevented that.
   */
  function dial({ version = PROTOCOL_VERSION_MAX, limits = {}, settings = {} }: DialOptions = {}) {
    const requestsPerFrame = welcomeNextClient(server, version, limits);
    let settle: (outcome: string) => void = () => undefined;
    const outcome = new Promise<string>((resolve) => (settle = resolve));
    const topology = {
      ...DEAF,
      opened: () => settle("open"),
      down: (_: unknown, { code }: { code: string }) => settle(code),
    };
    const logins: unknown[] = [];
    const owner = { ...DEAF, logIn: async (on: unknown) => logins.push(on) };
    const connection = new Connection(
      { address: `127.0.0.1:${(server.address() as AddressInfo).port}`, clusterId: null, isRelayed: false },
      { ...SETTINGS, ...settings },
      topology,
      owner,
      new NameBook(),
    );
    return { connection, requestsPerFrame, logins, outcome };
  }

  /** Sends the requests in one go on a new connection, and returns how many went into each frame. */
  async function framesFor(requests: readonly Outgoing[], options: DialOptions = {}): Promise<number[]> {
    const { connection, requestsPerFrame, outcome } = dial(options);
    await outcome;
    for (const request of requests) connection.send(request, 0);
    connection.flush();
    await connection.close();
    return requestsPerFrame;
  }

  it("takes no request or login before the welcome or after the close", async () => {
    const { connection, outcome } = dial();
    connection.send(read(1), 0);
    expect(await connection.logIn(1, WIRE)).to.equal(null);
    expect(await outcome).to.equal("open");
    await connection.close();
    connection.send(read(2), 0);
    expect(await connection.logIn(2, WIRE)).to.equal(null);
    expect(connection.inFlight.size).to.equal(0);
    expect(connection.isOpen).to.equal(false);
  });

  it("refuses a node whose frames may be too large", async () => {
    const { outcome } = dial({ settings: { maxFrameBytes: DEFAULT_LIMITS.frameBytes - 1 } });
    expect(await outcome).to.equal("PROTOCOL");
  });

  it("fills a frame exactly up to each limit", async () => {
    const bytesOfTwo = 2 * requestBytes(WIRE);
    for (const options of [
      { limits: { frameRequests: 2 } },
      { limits: { frameBytes: bytesOfTwo, valueBytes: 100_000 } },
      { settings: { maxBufferedBytes: bytesOfTwo } },
    ]) {
      const frames = await framesFor([read(1), read(2), read(3)], options);
      expect(frames, JSON.stringify(options)).to.deep.equal([2, 1]);
    }
  });

  it("lets reads share any frame, but begins a new one for a write outside the frame's session", async () => {
    const session = { header: { session: 1, answeredBelow: 1 } };
    const frames = await framesFor([read(1), write(2, session), write(3, session), read(4), write(5, null)]);
    expect(frames).to.deep.equal([4, 1]);
  });
});

const pem = (name: string): Buffer => readFileSync(pemFile(name));
const LOGIN_ID = 2;

interface SceneOptions {
  readonly isRelayed?: boolean;
  readonly needsLogin?: boolean;
  readonly maxBufferedBytes?: number;
  /** The client's TLS options. Without them, TLS is off. */
  readonly tls?: object;
}

/**
 * Returns a welcomed connection, and the `node`'s end of its socket. `events` collects what the connection
 * tells its listeners.
 */
async function setUp(options: SceneOptions = {}) {
  const { isRelayed = false, needsLogin = false, maxBufferedBytes = 1e6, tls } = options;
  const http =
    tls === undefined ? createServer() : createTlsServer({ cert: pem("server"), key: pem("server-key") });
  const server = new WebSocketServer({ server: http });
  closeWithTest({
    close() {
      for (const client of server.clients) client.terminate();
      return new Promise((resolve) => http.close(resolve));
    },
  });
  await once(http.listen(0, "127.0.0.1"), "listening");
  const requestsPerFrame = welcomeNextClient(server, PROTOCOL_VERSION_MAX, {});
  const events: string[] = [];
  const topology = {
    ...DEAF,
    opened: () => void events.push("opened"),
    leaderChanged: () => events.push("leader"),
    membersChanged: () => events.push("members"),
    down: (_: unknown, { message }: Error) => events.push(message),
  };
  const requester = {
    ...DEAF,
    logIn: needsLogin ? (on: Connection) => on.logIn(LOGIN_ID, WIRE) : null,
    drained: () => events.push("drained"),
  };
  const address = `127.0.0.1:${(http.address() as AddressInfo).port}`;
  const settings = {
    ...SETTINGS,
    maxBufferedBytes,
    secureDial:
      tls === undefined
        ? null
        : () => ({ secureContext: createSecureContext(tls), rejectUnauthorized: true }),
  };
  const target = { address, clusterId: null, isRelayed };
  const connection = new Connection(target, settings, topology, requester, new NameBook());
  closeWithTest(connection);
  await until("it is welcomed", () => connection.welcome !== null);
  const [node] = [...server.clients] as [WebSocket];
  return {
    connection,
    events,
    node,
    requestsPerFrame,
    answer: (id: number) => node.send(encodeReplies([putReply(id, 1)], DEFAULT_LIMITS.frameBytes)[0]!),
    /** Resolves once the connection has handled all that the node has sent. */
    roundTrip: async (): Promise<void> => {
      node.ping();
      await once(node, "pong");
    },
  };
}

describe("Connection, after the welcome", () => {
  it("opens only with the reply to its login, and holds back news and frames until then", async () => {
    const scene = await setUp({ needsLogin: true });
    const { answer, connection, events, node, requestsPerFrame, roundTrip } = scene;
    node.send(encodeLeaderNotice(null));
    node.send(encodeMembersNotice([]));
    const otherRequestId = LOGIN_ID + 2;
    answer(otherRequestId);
    // On an open connection, each of these would send a frame. Their ids are arbitrary.
    connection.cancelWatch(1, 6);
    connection.leaveSession({ header: { session: 1, answeredBelow: 1 } }, 8);
    connection.flush();
    await roundTrip();
    expect(connection.isOpen).to.equal(false);
    expect(events).to.deep.equal([]);
    expect(requestsPerFrame, "only the login").to.deep.equal([1]);

    answer(LOGIN_ID);
    await until("it is open", () => connection.isOpen);
    expect(events).to.deep.equal(["opened", "leader", "members"]);
  });

  it("tells its listeners nothing if it is closed during the login", async () => {
    const { connection, events, node, roundTrip } = await setUp({ needsLogin: true });
    node.send(encodeLeaderNotice(null));
    await roundTrip();
    await connection.close();
    expect(events).to.deep.equal([]);
  });

  it("fails if the node sends text", async () => {
    const { events, node } = await setUp();
    node.send("hello");
    await until("it has failed", () => events.length > 1);
    expect(events[1]).to.include("the node sent text");
  });

  it("stays congested and answers no ping while its buffer is at the limit (C7)", async () => {
    // With a limit of 0, even an empty buffer is at the limit, so any frame congests the connection.
    const { connection, events, node } = await setUp({ maxBufferedBytes: 0 });
    node.on("pong", () => events.push("pong"));
    connection.cancelWatch(1, 2);
    node.ping();
    // This notice follows the ping, so its arrival proves that of the ping.
    node.send(encodeLeaderNotice(null));
    await until("the ping has arrived", () => events.includes("leader"));
    expect(connection.congested).to.equal(true);
    await connection.close();
    expect(events).to.deep.equal(["opened", "leader"]);
  });

  it("is direct to its address only if it is not relayed", async () => {
    for (const isRelayed of [false, true]) {
      const { connection } = await setUp({ isRelayed });
      expect(connection.isDirectTo(connection.address)).to.equal(!isRelayed);
    }
  });
});
