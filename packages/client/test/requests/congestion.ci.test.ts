import type { IncomingMessage } from "node:http";
import { once } from "node:events";
import type { AddressInfo, Socket } from "node:net";
import { RaftKvError, connect, put } from "@raftkv/client";
import type { Client, RequestOptions } from "@raftkv/client";
import { PATIENCE_MS, closeWithTest, until } from "@raftkv/kit";
import { DEFAULT_LIMITS, Op, answerHello, decodeHello } from "@raftkv/protocol";
import { expect } from "chai";
import { WebSocketServer } from "ws";
import type { WebSocket } from "ws";
import { PutCall } from "../../dist/calls/point-calls.js";
import { PendingRequest } from "../../dist/requests/pending-request.js";
import { SendPriority } from "../../dist/requests/send-priority.js";
import { fakeCluster } from "../support/fake-cluster.js";
import type { FakeNode } from "../support/fake-node.js";
import { keyOf } from "../support/fake-node.js";
import { withFakeNodes } from "../support/help.js";

const MIB = new Uint8Array(1024 * 1024);
/** This many puts of 1 MiB exceed the kernel's socket buffers if the node does not read. */
const PUTS = 32;

/** Returns a leader that reads nothing until `thaw`, and a client that has a session and a lease there. */
async function frozen(): Promise<{ leader: FakeNode; client: Client; lease: number }> {
  const { leader, connect } = await fakeCluster();
  const client = await connect();
  const { id: lease } = await client.lease({ ttlSeconds: 600 });
  leader.frames.length = 0;
  leader.freeze();
  return { leader, client, lease };
}

/** Starts all the large puts in one turn of the event loop. */
function bulk(client: Client, options: RequestOptions = {}): Promise<unknown>[] {
  return Array.from({ length: PUTS }, (_, i) => client.put(`bulk/${i}`, MIB, options));
}

/** Returns each promise's error code, or null if it succeeded. */
function codes(promises: readonly Promise<unknown>[]): Promise<(string | null)[]> {
  const codeOf = (error: unknown): string => (error instanceof RaftKvError ? error.code : String(error));
  return Promise.all(promises.map((promise) => promise.then(() => null, codeOf)));
}

function turn(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}

describe("a client with a congested connection", () => {
  withFakeNodes();

  it("sends keep-alives, reads and small writes before waiting bulk data, which keeps its order (C5)", async () => {
    const { leader, client, lease } = await frozen();
    const large = bulk(client);
    await turn();
    const small = [client.put("write", "v"), client.get("read"), client.attachLease(lease)];
    await turn();
    leader.thaw();
    await Promise.all([...large, ...small]);
    const came = leader.requests.map((request) =>
      request.op === Op.leaseKeepAlive ? "keep-alive" : keyOf(request).toString(),
    );
    expect(came.filter((name) => name.startsWith("bulk/"))).to.deep.equal(large.map((_, i) => `bulk/${i}`));
    for (const name of ["keep-alive", "read", "write"]) {
      expect(came.indexOf(name), name).to.be.within(0, PUTS / 2);
    }
  });

  it("alternates between small writes and bulk data if every write fills the socket", () => {
    const ignore = (): void => {};
    const [small, bulk] = [1, 100_000];
    const waiting = [bulk, small, bulk, small, small, small].map((bytes) => {
      const call = new PutCall(new Uint8Array(1), new Uint8Array(bytes), 0, null);
      return new PendingRequest(call, 1_000, ignore, ignore);
    });
    const priority = new SendPriority();
    priority.noteCongestion(null);
    const sent: unknown[] = [];
    while (waiting.length > 0) {
      priority.sort(waiting);
      // There is room for one at a time.
      const last = waiting.shift() as PendingRequest;
      sent.push(last.call.isBulk === true ? "bulk" : "small");
      priority.noteCongestion(last);
    }
    expect(sent).to.deep.equal(["small", "bulk", "small", "bulk", "small", "small"]);
  });

  it("fails a write with TIMEOUT, and never sends it, if its deadline passes while it is queued (C1)", async () => {
    const { leader, client } = await frozen();
    const ended = await codes(bulk(client, { timeoutMs: 300 }));
    expect([ended.at(0), ended.at(-1)]).to.deep.equal(["OUTCOME_UNKNOWN", "TIMEOUT"]);
    leader.thaw();
    await client.get("k");
    const came = leader.requests.filter(({ op }) => op === Op.put);
    expect(came.length).to.equal(ended.filter((code) => code === "OUTCOME_UNKNOWN").length);
  });

  it("fails queued writes with CLOSED and sent ones with OUTCOME_UNKNOWN on close() (C4)", async () => {
    const { client } = await frozen();
    const ending = codes(bulk(client));
    await turn();
    await client.close();
    const ended = await ending;
    expect([ended.at(0), ended.at(-1)]).to.deep.equal(["OUTCOME_UNKNOWN", "CLOSED"]);
  });

  it("resends an appender's batches before it sends the queued ones (F3)", async () => {
    const { leader, client } = await frozen();
    const appender = client.appender({ pipelineSize: 16 });
    const appended = Array.from({ length: 16 }, () => appender.append([put("k", MIB)]));
    await turn();
    leader.cut();
    await Promise.all(appended);
    const numbers = leader.requests.filter(({ op }) => op === Op.txn).map(({ requestId }) => requestId);
    // A batch that arrived before its predecessor would be refused and resent, and so be counted twice.
    expect(numbers.length).to.equal(appended.length);
    expect(numbers).to.deep.equal(numbers.toSorted((one, other) => one - other));
  });
});

describe("a client whose node floods it with pings and reads no pongs", () => {
  const PINGS = 200_000;
  const LAST = Buffer.from("last");

  /** Connects a client to a bare WebSocket server that only answers the hello. Returns the server's end. */
  async function nodeSocketOfNewClient(): Promise<[WebSocket, IncomingMessage]> {
    const server = closeWithTest(new WebSocketServer({ host: "127.0.0.1", port: 0 }));
    await once(server, "listening");
    const identity = { clusterId: "c", nodeName: "n1", leader: null, limits: DEFAULT_LIMITS, members: [] };
    server.on("connection", (socket) => {
      socket.once("message", (data: Buffer) => socket.send(answerHello(decodeHello(data), identity).bytes));
    });
    const connected = once(server, "connection");
    const { port } = server.address() as AddressInfo;
    closeWithTest(await connect({ endpoints: [`127.0.0.1:${port}`], silenceTimeoutMs: PATIENCE_MS }));
    const [socket, request] = await connected;
    return [socket, request];
  }

  /** Writes all pings to the TCP socket at once, and reads nothing meanwhile. */
  async function floodWithPings(socket: WebSocket, tcp: Socket): Promise<void> {
    // A raw WebSocket ping frame: 0x89 is FIN with the ping opcode, and 125 is the largest payload.
    const ping = Buffer.alloc(2 + 125);
    ping.set([0x89, 125]);
    socket.pause();
    await new Promise((resolve) => tcp.write(Buffer.alloc(PINGS * ping.length, ping), resolve));
    socket.resume();
  }

  it("skips pongs instead of buffering them without limit (C7)", async () => {
    const [socket, upgrade] = await nodeSocketOfNewClient();
    let pongs = 0;
    let isLastAnswered = false;
    socket.on("pong", (data: Buffer) => {
      if (data.equals(LAST)) isLastAnswered = true;
      else pongs += 1;
    });
    await floodWithPings(socket, upgrade.socket);
    // The pong for this ping follows all others, once the client's buffer has room for it.
    await until("the last ping is answered", () => {
      if (!isLastAnswered) socket.ping(LAST);
      return isLastAnswered;
    });
    expect(pongs).to.be.within(1, (PINGS * 3) / 4);
  });
});
