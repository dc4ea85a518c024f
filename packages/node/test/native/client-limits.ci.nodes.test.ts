import { once } from "node:events";
import { connect } from "node:net";
import type { Socket } from "node:net";
import { expect } from "chai";
import { PATIENT, closeWithTest, metricOf, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { CLOSE_PROTOCOL_ERROR, CLOSE_TRY_LATER, Op, getRequest, putRequest } from "@raftkv/protocol";
import { KeepAlive } from "../../dist/native/keep-alive.js";
import { ask as askHttp } from "../support/http.js";
import { RawClient } from "../support/raw-client.js";

const FRAME_BYTES = 64 * 1024;
const CONNECTIONS_MAX = 60;
const HEALTH_REQUEST = "GET /health HTTP/1.1\r\nhost: n1\r\n\r\n";
const STATUS_REQUEST = "GET /v1/status?hash=true HTTP/1.1\r\nhost: n1\r\n\r\n";

function countResponses(text: string, status: number): number {
  return text.match(new RegExp(`^HTTP/1\\.1 ${status} `, "gm"))?.length ?? 0;
}

/** The TCP socket under a WebSocket. */
function tcpSocketOf(client: RawClient): Socket {
  return client.tcpSocket ?? expect.fail("the connection is not upgraded");
}

describe("the limits on connections to the client address (C7)", () => {
  let nodes: LocalNodes;
  let endpoint: string;
  const open: { close(): void }[] = [];

  before(async () => {
    nodes = await startCluster({
      nodes: 1,
      settings: {
        maxKeyBytes: "16",
        maxValueBytes: "1KiB",
        maxFrameBytes: String(FRAME_BYTES),
        maxConnections: String(CONNECTIONS_MAX),
        maxWaitingConnections: "3",
        maxHttpRequests: "2",
        maxPartialBytes: "1MiB",
      },
    });
    endpoint = nodes.endpoint("n1");
  });
  after(() => nodes.close());
  afterEach(async () => {
    for (const one of open.splice(0)) one.close();
    await until("all are gone", async () => (await clientCount()) === 0);
  });

  const clientCount = (): Promise<number> => metricOf(endpoint, "raftkv_client_connections");
  const cutCount = (): Promise<number> => metricOf(endpoint, "raftkv_connections_cut_total");

  async function greeted(): Promise<RawClient> {
    const client = await RawClient.greeted(endpoint);
    open.push(client);
    return client;
  }

  /** Opens a TCP connection. When it closes, `received` resolves with everything that the node sent. */
  function openTcp(): { readonly socket: Socket; readonly received: Promise<string> } {
    const { host, port } = nodes.option("n1").listenClient;
    const socket = connect(port, host);
    open.push({ close: () => socket.destroy() });
    let text = "";
    socket.on("error", () => undefined);
    socket.on("data", (data) => (text += data.toString("latin1")));
    return { socket, received: new Promise((resolve) => socket.once("close", () => resolve(text))) };
  }

  /** Sends raw bytes, and returns everything that the node sends before it closes the connection. */
  async function answerTo(bytes: string): Promise<string> {
    const { socket, received } = openTcp();
    socket.write(bytes);
    return received;
  }

  /** Sets a deadline to a second for one test only. It would cut the clients of any other test on a busy machine. */
  async function restartWithShort(deadline: "handshakeTimeoutMs" | "clientSilenceMs"): Promise<void> {
    const restartWith = (ms: number): Promise<unknown> => {
      nodes.change("n1", { [deadline]: ms });
      return nodes.restart();
    };
    closeWithTest({ close: () => restartWith(PATIENT[deadline]) });
    await restartWith(1_000);
  }

  it("a connection that does not finish its HTTP headers in time gets 408 and is closed", async () => {
    await restartWithShort("handshakeTimeoutMs");
    expect(await openTcp().received).to.match(/^HTTP\/1\.1 408 /);
    expect(await answerTo("GET /metrics HTTP/1.1\r\n")).to.match(/^HTTP\/1\.1 408 /);
  });

  it("a connection that sends something other than HTTP gets 400 and is closed", async () => {
    expect(await answerTo("\u0000\u0001\u0002 nothing\r\n\r\n")).to.match(/^HTTP\/1\.1 400 /);
  });

  it("at most 16 of a flood of pipelined HTTP requests are answered (C5)", async () => {
    const text = await answerTo(HEALTH_REQUEST.repeat(2_000));
    expect(countResponses(text, 200)).to.be.at.most(16);
  });

  it("a client that sends no hello in time is disconnected", async () => {
    await restartWithShort("handshakeTimeoutMs");
    const silent = await RawClient.open(endpoint);
    expect(await silent.closed).to.deep.equal({
      code: CLOSE_PROTOCOL_ERROR,
      reason: "no hello came in time",
    });
  });

  it("a client that floods the node with pings is disconnected", async () => {
    const pinging = await greeted();
    for (let i = 0; i < 5_000; i += 1) pinging.socket.ping();
    expect((await pinging.closed).code).to.equal(CLOSE_PROTOCOL_ERROR);
  });

  it("a client that floods the node with unsolicited pongs is disconnected", async () => {
    // Pongs between the fragments of a message would retain memory that no limit counts.
    const ponging = await greeted();
    for (let i = 0; i < 5_000; i += 1) ponging.socket.pong();
    expect(await ponging.closed).to.deep.equal({
      code: CLOSE_PROTOCOL_ERROR,
      reason: "it sent too many pings",
    });
  });

  it("a client that answers no ping is disconnected, and one that answers stays", async () => {
    await restartWithShort("clientSilenceMs");
    const stays = await greeted();
    const before = await cutCount();
    const halfOpen = await greeted();
    tcpSocketOf(halfOpen).pause();
    await until("it is cut", async () => (await cutCount()) === before + 1);
    const reply = await stays.one(getRequest(1, 0, Buffer.from("k"), true));
    expect(reply.op).to.equal(Op.get);
  });

  it("a new connection beyond --max-waiting-connections evicts the oldest with 503", async () => {
    const waiting = [openTcp(), openTcp(), openTcp()];
    const firstClosed = Promise.race(
      waiting.map(({ received }, at) => received.then((text) => ({ at, text }))),
    );
    await Promise.all(waiting.map(({ socket }) => once(socket, "connect")));
    await greeted();
    const { at, text } = await firstClosed;
    expect(at).to.equal(0);
    expect(text).to.match(/^HTTP\/1\.1 503 Too Many Connections\r\n/);
  });

  it("a request beyond --max-http-requests gets 503, and those of closed sockets do not count", async () => {
    // Five times, a client takes both places and hangs up.
    for (let i = 0; i < 5; i += 1) {
      const { socket, received } = openTcp();
      await new Promise<void>((resolve) => socket.write(STATUS_REQUEST.repeat(2), () => resolve()));
      socket.destroy();
      await received;
    }
    await until("both places are free again", async () => {
      return (await askHttp(endpoint, "/v1/status")).status === 200;
    });

    // A health probe is exempt from the limit, because an orchestrator would otherwise kill a node that is only busy.
    const text = await answerTo(STATUS_REQUEST.repeat(2) + HEALTH_REQUEST + STATUS_REQUEST.repeat(6));
    expect(countResponses(text, 200)).to.equal(2 + 1);
    expect(countResponses(text, 503)).to.be.at.least(1);
  });

  it("clients with incomplete frames are disconnected until the rest fit --max-partial-bytes", async () => {
    const before = await cutCount();
    const part = Buffer.alloc(FRAME_BYTES - 4_096);
    // This header announces a masked WebSocket frame of 65,535 bytes, which is more than `part` delivers.
    const head = Buffer.from([0x82, 0xfe, 0xff, 0xff, 0, 0, 0, 0]);
    for (let i = 0; i < 40; i += 1) tcpSocketOf(await greeted()).write(Buffer.concat([head, part]));
    // The limit of 1 MiB has room for 17 of the 40 parts, so at least the other 23 clients must be cut.
    const cutAtLeast = 40 - Math.floor((1024 * 1024) / part.length);
    await until("enough are cut", async () => (await cutCount()) - before >= cutAtLeast);
  });

  it("a hello beyond --max-connections gets CLOSE_TRY_LATER, even if there was room at the upgrade", async () => {
    // Fill all places but one. The node's own count decides, because it notices closed connections late.
    const placesToFill = async () => CONNECTIONS_MAX - 1 - (await clientCount());
    for (let places = await placesToFill(); places > 0; places = await placesToFill())
      for (let i = 0; i < places; i += 1) await greeted();

    const [first, second] = [await RawClient.open(endpoint), await RawClient.open(endpoint)];
    open.push(first, second);
    expect((await first.hello(null)).accepted).to.equal(true);
    second.hello(null).catch(() => undefined);
    expect((await second.closed).code).to.equal(CLOSE_TRY_LATER);
  });
});

describe("KeepAlive (C7)", () => {
  it("never counts the pongs of an idle client as bytes of an incomplete frame", () => {
    // This many pings stand for months of idleness.
    const PINGS = 100_000;
    const SILENCE_MS = 1_000_000;
    const [PONG_HEADER_BYTES, PONG_PAYLOAD_BYTES] = [6, 100];
    const counts = { pings: 0, acceptedPongs: 0 };
    const webSocket = { ping: () => (counts.pings += 1), pong() {} };
    const socket = { bytesRead: 500, bytesWritten: 0, writableLength: 0 };
    const keepAlive = new KeepAlive(webSocket, socket);
    keepAlive.heardMessage();
    for (let at = 0; at < PINGS; at += 1) {
      // The client seems silent for over half of the limit, so this call sends a ping.
      keepAlive.silence(performance.now() + 0.6 * SILENCE_MS, false, SILENCE_MS);
      socket.bytesRead += PONG_HEADER_BYTES + PONG_PAYLOAD_BYTES;
      if (keepAlive.heardPong(Buffer.alloc(PONG_PAYLOAD_BYTES))) counts.acceptedPongs += 1;
    }
    expect(counts).to.deep.equal({ pings: PINGS, acceptedPongs: PINGS });
    expect(keepAlive.partialBytes).to.equal(0);
  });
});

describe("a client behind a slow link", () => {
  it("is not disconnected for silence while the node's pings queue behind a large reply @long", async () => {
    const value = Buffer.alloc(24 * 1024 * 1024);
    const sizes = { maxValueBytes: "24MiB", maxFrameBytes: "28MiB" };
    const nodes = await startCluster({ nodes: 1, settings: { ...sizes, clientSilenceMs: "2000" } });
    const client = await RawClient.greeted(nodes.endpoint("n1"));
    expect((await client.one(putRequest(1, 0, Buffer.from("k"), value))).op).to.equal(Op.put);
    const socket = tcpSocketOf(client);
    socket.on("data", () => {
      socket.pause();
      setTimeout(() => socket.resume(), 10);
    });
    const reply = await client.one(getRequest(2, 0, Buffer.from("k"), true));
    expect(reply.op === Op.get && reply.value?.length).to.equal(value.length);
    client.close();
  });
});
