import { once } from "node:events";
import type { AddressInfo, Socket } from "node:net";
import { RaftKvError, connect, put } from "@raftkv/client";
import type { Client, RequestOptions } from "@raftkv/client";
import { PATIENCE_MS, until } from "@raftkv/kit";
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
import { cleanUp } from "../support/help.js";
import { hidePauses } from "../support/steady-clock.js";

const MIB = new Uint8Array(1024 * 1024);
/** Together more than the system takes for a node that does not read. */
const PUTS = 32;

/** A leader that reads nothing until it is told to, and a client with a session there. */
async function frozen(): Promise<{ leader: FakeNode; client: Client; lease: number }> {
  const { leader, connect } = await fakeCluster();
  const client = await connect();
  const { id: lease } = await client.lease({ ttlSeconds: 600 });
  leader.frames.length = 0;
  leader.freeze();
  return { leader, client, lease };
}

/** All in one turn of the event loop. */
function bulk(client: Client, options: RequestOptions = {}): Promise<unknown>[] {
  return Array.from({ length: PUTS }, (_, i) => client.put(`bulk/${i}`, MIB, options));
}

/** With what each ended; null: it was done. */
function codes(promises: readonly Promise<unknown>[]): Promise<(string | null)[]> {
  const codeOf = (error: unknown): string => (error instanceof RaftKvError ? error.code : String(error));
  return Promise.all(promises.map((promise) => promise.then(() => null, codeOf)));
}

function turn(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}

describe("more than the connection takes at once", () => {
  afterEach(cleanUp);

  it("keep-alives, reads and small writes go ahead of bulk data that waits, which keeps its order (C5)", async () => {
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

  it("small writes that fill the socket each time leave every second turn to bulk data", () => {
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

  it("a deadline that passes while a write waits: TIMEOUT, and it is never sent (C1)", async () => {
    hidePauses();
    const { leader, client } = await frozen();
    const ended = await codes(bulk(client, { timeoutMs: 300 }));
    expect([ended.at(0), ended.at(-1)]).to.deep.equal(["OUTCOME_UNKNOWN", "TIMEOUT"]);
    leader.thaw();
    await client.get("k");
    const came = leader.requests.filter(({ op }) => op === Op.put);
    expect(came.length).to.equal(ended.filter((code) => code === "OUTCOME_UNKNOWN").length);
  });

  it("close ends what waits with CLOSED, and what was handed over with OUTCOME_UNKNOWN (C4)", async () => {
    const { client } = await frozen();
    const ending = codes(bulk(client));
    await turn();
    await client.close();
    const ended = await ending;
    expect([ended.at(0), ended.at(-1)]).to.deep.equal(["OUTCOME_UNKNOWN", "CLOSED"]);
  });

  it("batches of an appender that wait come behind those that are sent again (F3)", async () => {
    const { leader, client } = await frozen();
    const appender = client.appender({ pipelineSize: 16 });
    const appended = Array.from({ length: 16 }, () => appender.append([put("k", MIB)]));
    await turn();
    leader.cut();
    await Promise.all(appended);
    const numbers = leader.requests.filter(({ op }) => op === Op.txn).map(({ requestId }) => requestId);
    // One that came before its predecessor would be refused, and come once more.
    expect(numbers.length).to.equal(appended.length);
    expect(numbers).to.deep.equal(numbers.toSorted((one, other) => one - other));
  });
});

describe("a node that pings without end, and reads no answer", () => {
  const PINGS = 200_000;
  const LAST = Buffer.from("last");

  it("gets as many as the client may have waiting, and takes no more of its memory (C7)", async () => {
    const server = new WebSocketServer({ host: "127.0.0.1", port: 0 });
    await once(server, "listening");
    const identity = { clusterId: "c", nodeName: "n1", leader: null, limits: DEFAULT_LIMITS, members: [] };
    let [answers, isOver] = [0, false];
    server.on("connection", (socket) => {
      socket.on("pong", (data: Buffer) => {
        if (data.equals(LAST)) isOver = true;
        else answers += 1;
      });
      socket.once("message", (data: Buffer) => socket.send(answerHello(decodeHello(data), identity).bytes));
    });
    const connected = once(server, "connection");
    const { port } = server.address() as AddressInfo;
    const client = await connect({ endpoints: [`127.0.0.1:${port}`], silenceTimeoutMs: PATIENCE_MS });
    const [socket] = (await connected) as [WebSocket];
    const under = (socket as unknown as { readonly _socket: Socket })._socket;
    socket.pause();
    const ping = Buffer.alloc(2 + 125);
    ping.set([0x89, 125]);
    await new Promise((resolve) => under.write(Buffer.alloc(PINGS * ping.length, ping), resolve));
    socket.resume();
    // Its answer comes behind those to all the others, once the client has room for it.
    await until("the last ping is answered", () => {
      if (!isOver) socket.ping(LAST);
      return isOver;
    });
    expect(answers).to.be.within(1, (PINGS * 3) / 4);
    await client.close();
    server.close();
  });
});
