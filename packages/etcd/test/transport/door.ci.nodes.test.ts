import { once } from "node:events";
import { readFileSync } from "node:fs";
import { request } from "node:http";
import type { ClientRequest, IncomingMessage } from "node:http";
import { connect as connectHttp2 } from "node:http2";
import { connect as connectTcp } from "node:net";
import type { Socket } from "node:net";
import { text } from "node:stream/consumers";
import { setImmediate as nextTurn } from "node:timers/promises";
import { connect as connectTls } from "node:tls";
import { fileURLToPath } from "node:url";
import { KV, Maintenance } from "@raftkv/etcd";
import { expect } from "chai";
import { until } from "@raftkv/kit";
import { call } from "./support/node-http2.js";
import { FRAME, HELLO, RawClient, emptyCall, frame } from "./support/raw-frames.js";
import { ServedNode } from "./support/served-node.js";

// `ServedNode` has stubs in place of etcd's services, so an empty request is enough. `HELLO` is HTTP/2's preface of 24
// bytes, followed by a SETTINGS frame.

const pem = (name: string): string =>
  fileURLToPath(new URL(`../../../../tests/certificates/${name}.pem`, import.meta.url));

const HTTP1_TXN = "POST /v3/kv/txn HTTP/1.1\r\nhost: n1\r\nconnection: close\r\n\r\n";

async function writeByteByByte(socket: Socket, bytes: Buffer): Promise<void> {
  for (const byte of bytes) {
    await new Promise((resolve) => socket.write(Buffer.of(byte), resolve));
    await nextTurn();
  }
}

describe("the client port, which serves all protocols (E6)", () => {
  it("distinguishes HTTP/2 from HTTP/1.1 when the first bytes arrive one by one", async () => {
    const node = await ServedNode.start();
    const grpc = new RawClient(node.address, Buffer.alloc(0));
    const plain = connectTcp({ ...node.address, noDelay: true });
    await writeByteByByte(grpc.socket, Buffer.concat([HELLO, emptyCall(1, KV.Txn)]));
    await writeByteByByte(plain, Buffer.from(HTTP1_TXN));
    await grpc.exchange();
    expect(grpc.of(FRAME.data)).to.have.length(1);
    expect(await text(plain)).to.match(/^HTTP\/1.1 200 [^]*"response_put"/);
    grpc.socket.destroy();
  });

  it("counts the clients of all protocols against one limit", async () => {
    const node = await ServedNode.start({ maxConnections: 2 });

    const own = await node.nodes.connect();
    const first = new RawClient(node.address);
    try {
      await first.exchange();
      expect(await new RawClient(node.address).endedBy()).to.equal("it was cut");
      expect((await fetch(`http://${node.endpoint}/v3/kv/txn`, { method: "POST" })).status).to.equal(503);
      expect((await fetch(`http://${node.endpoint}/health`)).status).to.equal(200);
    } finally {
      first.socket.destroy();
      await own.close();
    }
  });

  it("disconnects clients that stall in the preface, before SETTINGS or in a body, or ignore pings", async () => {
    const node = await ServedNode.start({ handshakeTimeoutMs: 300, clientSilenceMs: 500 });
    const body = Buffer.from("POST /v3/kv/put HTTP/1.1\r\nhost: n1\r\ncontent-length: 9\r\n\r\n{");
    const clients = [HELLO.subarray(0, 9), HELLO.subarray(0, 24), body, HELLO].map(
      (first) => new RawClient(node.address, first),
    );
    await until("all are cut", () => clients.every(({ socket }) => socket.destroyed));
  });

  it("disconnects a client that keeps sending but reads nothing", async () => {
    const node = await ServedNode.start({ clientSilenceMs: 500 });
    // These frames open the flow-control windows wide, so that only the socket limits what the node sends.
    const wide = [frame(FRAME.settings, 0, 0, "00047fffffff"), frame(FRAME.windowUpdate, 0, 0, "70000000")];
    const opening = Buffer.concat([HELLO, ...wide, emptyCall(1, Maintenance.Snapshot)]);
    let client = new RawClient(node.address, opening);
    // If this process pauses, the node may drop the client as silent before its call arrives, so the client reconnects.
    await until("a call came", () => {
      if (node.open.length > 0) return true;
      if (client.socket.destroyed) client = new RawClient(node.address, opening);
      return false;
    });
    const deaf = client.socket.pause();
    const served = await node.nextOpen();
    await until("it is cut", () => {
      if (served.unsentBytes === 0) served.send({ blob: Buffer.alloc(1 << 20) });
      deaf.write(frame(FRAME.windowUpdate, 0, 0, "00000001"));
      return served.isOver;
    });
    deaf.destroy();
  });

  it("keeps a JSON gateway stream open whose body takes longer than handshakeTimeoutMs", async () => {
    const node = await ServedNode.start({ handshakeTimeoutMs: 200 });
    const openKeepAlive = async (): Promise<{ asked: ClientRequest; response: IncomingMessage }> => {
      const asked = request({ ...node.address, method: "POST", path: "/v3/lease/keepalive" });
      asked.on("error", () => undefined).write("{}");
      const [response] = (await once(asked, "response").catch(() => [null])) as [IncomingMessage | null];
      // The node may cut a connection before its first request, if this process stands still just then.
      return response?.statusCode === 200 ? { asked, response } : openKeepAlive();
    };
    const { asked, response } = await openKeepAlive();
    // The node drops this stalled connection once the handshake timeout has passed.
    await new RawClient(node.address, Buffer.from("GET /")).closed;
    asked.end('{"ID":2}');
    expect(await text(response)).to.equal('{"result":{}}\n{"result":{"ID":"2"}}\n');
  });

  it("requires a client certificate over both versions of HTTP", async () => {
    const files = { certFile: pem("server"), keyFile: pem("server-key"), trustedCaFile: pem("ca") };
    const node = await ServedNode.start({ ...files, clientCertAuth: "true" });
    const ca = readFileSync(pem("ca"));
    const known = { ca, cert: readFileSync(pem("client")), key: readFileSync(pem("client-key")) };
    const askOverHttp2 = async (tls: typeof known | { ca: Buffer }): Promise<string> => {
      const session = connectHttp2(`https://${node.endpoint}`, tls);
      const { code, message } = await call(session, KV.Txn, {});
      session.destroy();
      return `${code} ${message}`;
    };
    const askOverHttp1 = async (tls: typeof known | { ca: Buffer }): Promise<string> => {
      const socket = connectTls({ ...node.address, ...tls, ALPNProtocols: ["http/1.1"] });
      await once(socket, "secureConnect");
      const protocol = socket.alpnProtocol;
      socket.write(HTTP1_TXN);
      const [, status] = (await text(socket)).split(" ");
      return `${protocol} ${status}`;
    };
    expect(await askOverHttp2(known)).to.equal("0 ");
    expect(await askOverHttp1(known)).to.equal("http/1.1 200");
    expect(await askOverHttp2({ ca })).to.match(/^16 .*none was shown$/);
    expect(await askOverHttp1({ ca })).to.equal("http/1.1 403");
  });
});
