import { once } from "node:events";
import type { AddressInfo } from "node:net";
import {
  DEFAULT_LIMITS,
  Op,
  VERSION_OF_STREAMS,
  answerHello,
  decodeClientFrame,
  decodeHello,
  requestBytes,
} from "@raftkv/protocol";
import { expect } from "chai";
import { WebSocketServer } from "ws";
import { Connection } from "../../dist/transport/connection.js";

// `Connection` is a client's WebSocket to one node. It sends a hello, is open after the node's welcome, and packs
// requests into frames.

// Every request is sent as this put of 100,000 bytes.
const WIRE = [1, Op.put, 0, Buffer.from("k"), Buffer.alloc(100_000), 0, false] as never;
const read = (id: number): object => ({ id, call: { isWrite: false }, session: null, toWire: () => WIRE });
const write = (id: number, session: object | null): object => ({
  ...read(id),
  call: { isWrite: true },
  session,
});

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

const SETTINGS = {
  secureDial: null,
  clientName: "test",
  connectTimeoutMs: 60_000,
  silenceTimeoutMs: 60_000,
  maxBufferedBytes: 1e6,
  maxFrameBytes: DEFAULT_LIMITS.frameBytes,
};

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
  function dial({ version = VERSION_OF_STREAMS, limits = {}, settings = {} }: DialOptions = {}) {
    const requestsPerFrame = welcomeNextClient(server, version, limits);
    let settle: (outcome: string) => void = () => undefined;
    const outcome = new Promise<string>((resolve) => (settle = resolve));
    const topology = {
      opened: () => settle("open"),
      down: (_: unknown, { code }: { code: string }) => settle(code),
    };
    const logins: unknown[] = [];
    const owner = { ticket: () => null, roomAgain() {}, logIn: async (on: unknown) => logins.push(on) };
    const connection = new Connection(
      { address: `127.0.0.1:${(server.address() as AddressInfo).port}`, clusterId: null, isRelayed: false },
      { ...SETTINGS, ...settings } as never,
      topology as never,
      owner as never,
    );
    return { connection, requestsPerFrame, logins, outcome };
  }

  /** Sends the requests in one go on a new connection, and returns how many went into each frame. */
  async function framesFor(requests: readonly object[], options: DialOptions = {}): Promise<number[]> {
    const { connection, requestsPerFrame, outcome } = dial(options);
    await outcome;
    for (const request of requests) connection.send(request as never, 0);
    connection.flush();
    await connection.close();
    return requestsPerFrame;
  }

  it("takes no request or login before the welcome or after the close", async () => {
    const { connection, outcome } = dial();
    connection.send(read(1) as never, 0);
    expect(await connection.logIn(1, WIRE)).to.equal(null);
    expect(await outcome).to.equal("open");
    await connection.close();
    connection.send(read(2) as never, 0);
    expect(await connection.logIn(2, WIRE)).to.equal(null);
    expect(connection.inFlight.size).to.equal(0);
    expect(connection.isOpen).to.equal(false);
  });

  it("logs in only at a node whose protocol version supports users", async () => {
    const older = dial({ version: VERSION_OF_STREAMS - 1 });
    expect(await older.outcome).to.equal("open");
    expect(older.logins).to.have.length(0);
    const newer = dial({ version: VERSION_OF_STREAMS });
    expect(await newer.outcome).to.equal("open");
    expect(newer.logins).to.have.length(1);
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
