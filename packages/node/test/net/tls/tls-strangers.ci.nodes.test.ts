import { connect as connectInClear } from "node:net";
import { connect as connectSecurely } from "node:tls";
import type { ConnectionOptions } from "node:tls";
import { connect } from "@raftkv/client";
import { PATIENT, closeWithTest, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { CLIENT_PATH } from "@raftkv/protocol";
import { PEER_PATH } from "@raftkv/protocol/peer";
import { expect } from "chai";
import { CLIENT_MUTUAL_TLS, PEER_TLS, clientTls, getSecurely } from "../../support/certificates.js";

const head = (...lines: readonly string[]): string => [...lines, "", ""].join("\r\n");
const upgrade = (path: string): string =>
  head(
    `GET ${path} HTTP/1.1`,
    "host: n1",
    "connection: Upgrade",
    "upgrade: websocket",
    "sec-websocket-version: 13",
    "sec-websocket-key: dGhlIHNhbXBsZSBub25jZQ==",
  );
const STATUS = head("GET /v1/status HTTP/1.1", "host: n1");
/** The kinds of request that a client can send after the TLS handshake. */
const REQUESTS: Readonly<Record<string, string>> = {
  "a request": STATUS,
  "a request of HTTP/1.0": head("GET /metrics HTTP/1.0"),
  "requests one behind the other": STATUS.repeat(3),
  "a request that asks first whether it may": head(
    "POST /v1/admin/checkpoint HTTP/1.1",
    "host: n1",
    "expect: 100-continue",
    "content-length: 1",
  ),
  "a snapshot": head("GET /v1/snapshot?consistency=serializable HTTP/1.1", "host: n1"),
  "the client protocol": upgrade(CLIENT_PATH),
};
const STRANGERS = {
  "without a certificate": null,
  "with one of another CA": "stranger",
  "with one that has expired": "expired",
} as const;

interface Answer {
  /** Everything that the node sent before the connection closed. */
  readonly text: string;
  readonly isResumed: boolean;
  /** The TLS sessions with which a later connection could try to resume. */
  readonly sessions: readonly Buffer[];
}

describe("a node that requires client certificates", () => {
  let nodes: LocalNodes;
  before(async () => {
    nodes = await startCluster({ nodes: 1, settings: { ...CLIENT_MUTUAL_TLS, ...PEER_TLS } });
  });
  after(() => nodes.close());

  /** Gives a handshake little time for one test. That would cut the clients of any other test on a busy machine. */
  async function shortenHandshakes(): Promise<void> {
    const restartWith = (handshakeTimeoutMs: number): Promise<unknown> => {
      nodes.change("n1", { handshakeTimeoutMs });
      return nodes.restart();
    };
    closeWithTest({ close: () => restartWith(PATIENT.handshakeTimeoutMs) });
    await restartWith(300);
  }

  function answerTo(
    bytes: string,
    tls: ConnectionOptions,
    at: "listenClient" | "listenPeer" = "listenClient",
  ): Promise<Answer> {
    const { host, port } = nodes.option("n1")[at];
    return new Promise((resolve) => {
      const sessions: Buffer[] = [];
      let text = "";
      let isResumed = false;
      const socket = connectSecurely({ host, port, ...tls }, () => {
        isResumed = socket.isSessionReused();
        socket.write(bytes);
      });
      socket.on("session", (session: Buffer) => sessions.push(session));
      socket.on("data", (data: Buffer) => {
        text += data.toString("latin1");
        // After an upgrade the node waits for a hello, so the test must close the connection.
        if (text.startsWith("HTTP/1.1 101 ")) socket.destroy();
      });
      socket.on("error", () => undefined);
      socket.once("close", () => resolve({ text, isResumed, sessions }));
    });
  }

  for (const [who, name] of Object.entries(STRANGERS)) {
    it(`refuses every kind of request from a client ${who}`, async () => {
      for (const [kind, bytes] of Object.entries(REQUESTS)) {
        const { text } = await answerTo(bytes, clientTls(name));
        expect(text, kind).to.match(
          /^(?:HTTP\/1\.1 100 Continue\r\n\r\n)?HTTP\/1\.1 403 Certificate Refused: /,
        );
        expect(text, kind).not.to.match(/HTTP\/1\.1 (?:101|2\d\d) /);
      }
      expect((await answerTo(head("CONNECT n1:1 HTTP/1.1", "host: n1"), clientTls(name))).text).to.equal("");
      const { text } = await answerTo(upgrade(PEER_PATH), clientTls(name), "listenPeer");
      expect(text).to.match(/^HTTP\/1\.1 403 Certificate Refused: /);
    });
  }

  it("refuses a client's certificate at the peer address, although the CA is the same", async () => {
    const client = await answerTo(upgrade(PEER_PATH), clientTls("client"), "listenPeer");
    expect(client.text).to.match(
      /^HTTP\/1\.1 403 Certificate Refused: it is for clients alone, and this is the peer address\r\n/,
    );
    // A member's certificate gets the upgrade.
    const member = await answerTo(upgrade(PEER_PATH), clientTls("server"), "listenPeer");
    expect(member.text).to.match(/^HTTP\/1\.1 101 /);
  });

  for (const maxVersion of ["TLSv1.2", "TLSv1.3"] as const) {
    it(`does not resume a TLS session that was made without a certificate (${maxVersion})`, async () => {
      const tls = { ...clientTls(null), maxVersion };
      const { sessions } = await answerTo(STATUS, tls);
      for (const session of sessions) {
        const again = await answerTo(STATUS, { ...tls, session });
        expect(again.isResumed).to.equal(false);
        expect(again.text).to.match(/^HTTP\/1\.1 403 /);
      }
    });
  }

  it("refuses TLS 1.2 renegotiation, which could swap the certificate after its check", async () => {
    const { host, port } = nodes.option("n1").listenClient;
    const socket = connectSecurely({ host, port, ...clientTls(), maxVersion: "TLSv1.2" });
    const hasRenegotiated = await new Promise<boolean>((resolve) => {
      socket.on("error", () => undefined);
      socket.once("close", () => resolve(false));
      socket.once("secureConnect", () => socket.renegotiate({}, (error) => resolve(error === null)));
    });
    socket.destroy();
    expect(hasRenegotiated).to.equal(false);
  });

  it("closes a connection that does not start or finish its handshake in time (C7)", async () => {
    await shortenHandshakes();
    const { host, port } = nodes.option("n1").listenClient;
    // One connection sends nothing, and the other only the start of a 512-byte ClientHello.
    for (const bytes of [[], [0x16, 3, 1, 2, 0, 1]]) {
      const socket = connectInClear(port, host);
      socket.on("error", () => undefined);
      socket.write(Buffer.from(bytes));
      await new Promise((resolve) => socket.resume().once("close", resolve));
    }
  });

  it("serves a client with a valid certificate, and no longer counts it as waiting", async () => {
    const endpoint = nodes.endpoint("n1");
    const client = await connect({ endpoints: [endpoint], tls: clientTls() });
    try {
      await until("nobody waits", async () => {
        const { body } = await getSecurely(endpoint, "/metrics", clientTls());
        return /^raftkv_connections_waiting\{[^}]*\} 0$/m.test(body);
      });
      await client.put("a", "1");
    } finally {
      await client.close();
    }
  });
});
