import { connect } from "node:net";
import type { Socket } from "node:net";
import { expect } from "chai";
import { LOG_FORMAT } from "@raftkv/fsm";
import { PATIENCE_MS, metricOf, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import {
  CLIENT_PATH,
  PROTOCOL_VERSION_MAX,
  PROTOCOL_VERSION_MIN,
  encodeHello,
  withHead,
} from "@raftkv/protocol";
import {
  PEER_HELLO_BYTES_MAX,
  PEER_PATH,
  PEER_VERSION_MAX,
  PEER_VERSION_MIN,
  encodePeerHello,
} from "@raftkv/protocol/peer";
import { ask } from "../support/http.js";

/** Returns the header of a client's WebSocket frame with this many bytes of payload (RFC 6455, 5.2). */
function beginOfFrame(bytes: number): Buffer {
  const head = Buffer.from([0x82, 0xff, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0]);
  head.writeUInt32BE(bytes, 6);
  return head;
}

/** A raw TCP client that never responds, not even to a close frame. */
class Stranger {
  text = "";
  /** Whether the node has closed the connection. */
  isOver = false;
  readonly #socket: Socket;

  constructor(host: string, port: number) {
    this.#socket = connect({ host, port, allowHalfOpen: true });
    this.#socket.on("error", () => (this.isOver = true));
    this.#socket.on("end", () => (this.isOver = true));
    this.#socket.on("close", () => (this.isOver = true));
    this.#socket.on("data", (data) => (this.text += data.toString("latin1")));
  }

  write(bytes: string | Uint8Array): void {
    this.#socket.write(bytes);
  }

  async upgraded(path: string): Promise<this> {
    const head = ["connection: Upgrade", "upgrade: websocket", "sec-websocket-version: 13"];
    const key = "sec-websocket-key: dGhlIHNhbXBsZSBub25jZQ==";
    this.write([`GET ${path} HTTP/1.1`, "host: n1", ...head, key, "", ""].join("\r\n"));
    await until("the upgrade is answered", () => this.text.startsWith("HTTP/1.1 101 "));
    return this;
  }

  close(): void {
    this.#socket.destroy();
  }
}

describe("the peer address before a handshake (C7)", () => {
  let nodes: LocalNodes;
  const open: Stranger[] = [];

  beforeEach(async () => {
    // The handshake timeout outlasts every wait, so it cannot be what closes a connection.
    nodes = await startCluster({
      nodes: 1,
      settings: { maxWaitingPeers: 16, handshakeTimeoutMs: 2 * PATIENCE_MS },
    });
  });
  afterEach(() => {
    for (const stranger of open.splice(0)) stranger.close();
  });

  const metric = (name: string): Promise<number> =>
    metricOf(nodes.endpoint("n1"), `raftkv_peer_connections_${name}`);

  function stranger(of: "listenPeer" | "listenClient" = "listenPeer"): Stranger {
    const { host, port } = nodes.option("n1")[of];
    const one = new Stranger(host, port);
    open.push(one);
    return one;
  }

  const untilClosed = (one: Stranger): Promise<boolean> => until("the node has ended it", () => one.isOver);

  it("closes a connection that sends nothing, or no hello after its upgrade @ci", async () => {
    nodes.change("n1", { handshakeTimeoutMs: 3_000 });
    await nodes.restart();
    const cutBefore = await metric("cut_total");
    const silent = stranger();
    const upgraded = await stranger().upgraded(PEER_PATH);
    await untilClosed(silent);
    expect(silent.text).to.match(/^HTTP\/1\.1 408 /);
    await untilClosed(upgraded);
    expect(await metric("cut_total")).to.equal(cutBefore + 1);
  });

  it("turns away a gRPC client that has the wrong port", async () => {
    const lost = stranger();
    lost.write("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
    await untilClosed(lost);
    expect([lost.text.slice(0, 12), nodes.failures.size]).to.deep.equal(["HTTP/1.1 400", 0]);
  });

  it("closes the oldest connection when too many have sent no hello", async () => {
    const first = await stranger().upgraded(PEER_PATH);
    const refusedBefore = await metric("refused_total");
    const others = await Promise.all(Array.from({ length: 16 }, () => stranger().upgraded(PEER_PATH)));
    await untilClosed(first);
    expect(await metric("refused_total")).to.be.at.least(refusedBefore + 1);
    expect(others.length).to.equal(16);
  });

  it("closes a connection before it has buffered all of an oversized hello", async () => {
    const one = await stranger().upgraded(PEER_PATH);
    const cutBefore = await metric("cut_total");
    one.write(Buffer.concat([beginOfFrame(1024 * 1024), Buffer.alloc(PEER_HELLO_BYTES_MAX)]));
    await untilClosed(one);
    expect(await metric("cut_total")).to.equal(cutBefore + 1);
  });

  it("disconnects a refused peer soon, even if the peer does not close @ci", async () => {
    const peer = await stranger().upgraded(PEER_PATH);
    const refusedBefore = await metric("refused_total");
    const hello = {
      versionMin: PEER_VERSION_MIN,
      versionMax: PEER_VERSION_MAX,
      to: "n9",
      lane: "bulk",
      clusterId: null,
      name: "n2",
      serverId: "0123456789abcdef",
      advertisePeer: "127.0.0.1:1",
      advertiseClient: "127.0.0.1:2",
      members: [],
      membersIndex: 0,
      restored: null,
      logFormat: LOG_FORMAT,
    } as const;
    peer.write(withHead(encodePeerHello(hello), true));
    const client = await stranger("listenClient").upgraded(CLIENT_PATH);
    const versions = { versionMin: PROTOCOL_VERSION_MIN, versionMax: PROTOCOL_VERSION_MAX };
    client.write(withHead(encodeHello({ ...versions, clusterId: "another", clientName: "test" }), true));
    await untilClosed(peer);
    await untilClosed(client);
    expect(peer.text).to.contain("WRONG_NODE");
    expect(client.text).to.contain("another");
    expect(await metric("refused_total")).to.equal(refusedBefore + 1);
  });

  it("answers every HTTP request by saying that this is the wrong address", async () => {
    const { host, port } = nodes.option("n1").listenPeer;
    for (let i = 0; i < 40; i += 1) {
      const response = await ask(`${host}:${port}`, "/health");
      expect(response.status).to.equal(421);
    }
  });
});
