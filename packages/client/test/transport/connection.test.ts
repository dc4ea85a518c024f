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
// requests into frames. `state` resolves with "open", or with the code of the error that prevented that.

// Every request is sent as this put of 100,000 bytes.
const WIRE = [1, Op.put, 0, Buffer.from("k"), Buffer.alloc(100_000), 0, false] as never;
const request = (id: number, isWrite = false, session: object | null = null) =>
  ({ id, call: { isWrite }, session, toWire: () => WIRE }) as never;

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

  /** Dials a server that only answers the hello. `frames` gets the number of requests in each later frame. */
  function dial({
    version = VERSION_OF_STREAMS,
    limits = {},
    settings = {},
  }: { version?: number; limits?: object; settings?: object } = {}) {
    const frames: number[] = [];
    const logins: unknown[] = [];
    server.once("connection", (client) =>
      client.once("message", (hello: Buffer) => {
        const node = {
          clusterId: "own",
          nodeName: "n1",
          leader: null,
          members: [],
          limits: { ...DEFAULT_LIMITS, ...limits },
        };
        client.send(answerHello({ ...decodeHello(hello), versionMax: version }, node).bytes);
        client.on("message", (frame: Buffer) => {
          const { refused, requests } = decodeClientFrame(frame, DEFAULT_LIMITS);
          frames.push(refused.length + requests.length);
        });
      }),
    );
    const topology = {};
    const state = new Promise((resolve) =>
      Object.assign(topology, {
        opened: () => resolve("open"),
        down: (_: unknown, { code }: { code: string }) => resolve(code),
      }),
    );
    const connection = new Connection(
      { address: `127.0.0.1:${(server.address() as AddressInfo).port}`, clusterId: null, isRelayed: false },
      {
        secureDial: null,
        clientName: "test",
        connectTimeoutMs: 60_000,
        silenceTimeoutMs: 60_000,
        maxBufferedBytes: 1e6,
        maxFrameBytes: DEFAULT_LIMITS.frameBytes,
        ...settings,
      } as never,
      topology as never,
      { ticket: () => null, roomAgain() {}, logIn: async (on: unknown) => logins.push(on) } as never,
    );
    return { connection, frames, logins, state };
  }

  it("takes no request or login before the welcome or after the close", async () => {
    const { connection, state } = dial();
    connection.send(request(1), 0);
    expect(await connection.logIn(1, WIRE)).to.equal(null);
    expect(await state).to.equal("open");
    await connection.close();
    connection.send(request(2), 0);
    expect([await connection.logIn(2, WIRE), connection.inFlight.size, connection.isOpen]).to.deep.equal([
      null,
      0,
      false,
    ]);
  });

  it("logs in only at a node whose protocol version supports users", async () => {
    for (const [version, count] of [
      [VERSION_OF_STREAMS - 1, 0],
      [VERSION_OF_STREAMS, 1],
    ] as const) {
      const { logins, state } = dial({ version });
      expect([await state, logins.length]).to.deep.equal(["open", count]);
    }
  });

  it("refuses a node whose frames may be too large", async () => {
    expect(await dial({ settings: { maxFrameBytes: DEFAULT_LIMITS.frameBytes - 1 } }).state).to.equal(
      "PROTOCOL",
    );
  });

  it("fills a frame exactly up to each limit", async () => {
    const bytes = 2 * requestBytes(WIRE);
    for (const options of [
      { limits: { frameRequests: 2 } },
      { limits: { frameBytes: bytes, valueBytes: 100_000 } },
      { settings: { maxBufferedBytes: bytes } },
    ]) {
      const { connection, frames, state } = dial(options);
      await state;
      for (const id of [1, 2, 3]) connection.send(request(id), 0);
      connection.flush();
      await connection.close();
      expect(frames, JSON.stringify(options)).to.deep.equal([2, 1]);
    }
  });

  it("lets reads share any frame, but begins a new one for a write outside the frame's session", async () => {
    const { connection, frames, state } = dial();
    await state;
    const session = { header: { session: 1, answeredBelow: 1 } };
    for (const next of [
      request(1),
      request(2, true, session),
      request(3, true, session),
      request(4),
      request(5, true),
    ])
      connection.send(next, 0);
    connection.flush();
    await connection.close();
    expect(frames).to.deep.equal([4, 1]);
  });
});
