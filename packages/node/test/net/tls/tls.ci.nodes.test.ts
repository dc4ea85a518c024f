import { copyFileSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { RaftKvError, connect } from "@raftkv/client";
import type { ConnectOptions } from "@raftkv/client";
import { metricOf, pemFile, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { parseNodeOptions } from "@raftkv/node";
import { NameBook } from "@raftkv/protocol/internal/names";
import { expect } from "chai";
import { LaneConnection } from "../../../dist/peer/lane.js";
import { LiveCertificates } from "../../../dist/net/tls/live-certificates.js";
import { CLIENT_MUTUAL_TLS, PEER_TLS, clientTls, getSecurely } from "../../support/certificates.js";
import { loggerInto } from "../../support/plain-parts.js";

/** Returns the error with which `connect` fails. */
async function refusalOf(options: ConnectOptions): Promise<RaftKvError> {
  try {
    const client = await connect(options);
    await client.close();
  } catch (error) {
    if (error instanceof RaftKvError) return error;
    throw error;
  }
  throw new Error("it was let in");
}

describe("a cluster with mutual TLS everywhere", () => {
  let nodes: LocalNodes;
  before(async () => {
    nodes = await startCluster({ settings: { ...CLIENT_MUTUAL_TLS, ...PEER_TLS } });
  });
  after(() => nodes.close());

  it("serves a client with a certificate, across a leader change", async () => {
    const client = await connect({ endpoints: nodes.endpoints, tls: clientTls() });
    try {
      await client.put("a", "1");
      const { name } = await nodes.leader();
      await nodes.stop(name);
      await client.put("b", "2");
      await nodes.launch(name);
      expect((await client.get("a"))?.text()).to.equal("1");
      expect((await client.get("b"))?.text()).to.equal("2");
    } finally {
      await client.close();
    }
  });

  it("refuses a missing, foreign or expired certificate with TLS_FAILED and the reason", async () => {
    const { endpoints } = nodes;
    const bare = await refusalOf({ endpoints, tls: clientTls(null) });
    expect(bare).to.include({ code: "TLS_FAILED", retryable: false });
    expect(bare.message).to.contain("certificate: none was shown; check tls.cert and tls.key");
    const stranger = await refusalOf({ endpoints, tls: clientTls("stranger") });
    expect(stranger.code).to.equal("TLS_FAILED");
    expect(stranger.message).to.match(/rejects the client's certificate: [A-Z_]+;/);
    const late = await refusalOf({ endpoints, tls: clientTls("expired") });
    expect(late.message).to.contain("CERT_HAS_EXPIRED");
  });

  it("answers HTTP only for clients with a trusted certificate", async () => {
    const endpoint = nodes.endpoint("n1");
    for (const path of ["/health", "/v1/status", "/metrics"]) {
      expect((await getSecurely(endpoint, path, clientTls())).status, path).to.equal(200);
      for (const tls of [clientTls(null), clientTls("stranger")]) {
        const { body, status } = await getSecurely(endpoint, path, tls);
        expect(status, path).to.equal(403);
        expect(body).to.match(/^Certificate Refused: /);
      }
    }
  });

  it("reports its certificates' expiry in /metrics", async () => {
    const { body } = await getSecurely(nodes.endpoint("n1"), "/metrics", clientTls());
    for (const address of ["client", "peer"]) {
      const name = "raftkv_certificate_expiry_timestamp_seconds";
      const found = new RegExp(`^${name}\\{.*"${address}".*\\} (\\d+)$`, "m").exec(body)?.[1];
      expect(Number(found)).to.equal(Date.UTC(2120, 0, 1) / 1_000);
    }
  });

  /** Dials n1 as a peer with these settings, and returns the error logged. The attempt must fail before the hello. */
  async function complaintOf(settings: Readonly<Record<string, string>>): Promise<string> {
    const said: string[] = [];
    const logger = loggerInto(said);
    const { host, port } = nodes.option("n1").listenPeer;
    const own = { name: "n2", dataDir: nodes.dir, listenClient: "127.0.0.1:1", listenPeer: "127.0.0.1:2" };
    const lane = new LaneConnection({
      lane: "control",
      name: "n2",
      peerName: "n1",
      address: `${host}:${port}`,
      frameBytesMax: 1024,
      names: new NameBook(),
      certificates: LiveCertificates.ofPeerAddress(parseNodeOptions({ ...own, ...settings }, {}), logger),
      logger,
      identity: () => {
        throw new Error("it was let in");
      },
      meet: () => null,
      onRefused: () => undefined,
      onUp: () => undefined,
      onDown: () => undefined,
    });
    lane.dial();
    try {
      return await until("it is told why", () => said[0] ?? null);
    } finally {
      lane.close();
    }
  }

  it("refuses a member whose certificate is of another CA", async () => {
    const stranger = { peerCertFile: pemFile("stranger"), peerKeyFile: pemFile("stranger-key") };
    expect(await complaintOf({ ...PEER_TLS, ...stranger })).to.match(
      /^no connection to n1: it does not take this node's certificate: [A-Z_]+; --peer-cert-file/,
    );
  });

  it("is refused by a member that trusts another CA", async () => {
    expect(await complaintOf({ ...PEER_TLS, peerTrustedCaFile: pemFile("other-ca") })).to.match(
      /^no connection to n1: its certificate is not trusted: .* of the CA in --peer-trusted-ca-file/,
    );
  });

  it("hangs up on a member without TLS, which then suggests --peer-cert-file", async () => {
    expect(await complaintOf({})).to.equal(
      "no connection to n1: socket hang up: it may speak TLS only, and all members need --peer-cert-file, or none",
    );
  });
});

describe("a node with TLS for clients", () => {
  let nodes: LocalNodes;
  let folder = "";

  /** Replaces the node's certificate or key file atomically with a test fixture. */
  function put(name: "cert" | "key", from: string): void {
    copyFileSync(pemFile(from), join(folder, "new"));
    renameSync(join(folder, "new"), join(folder, name));
  }

  before(async () => {
    folder = mkdtempSync(join(tmpdir(), "raftkv-tls-"));
    put("cert", "server");
    put("key", "server-key");
    const files = { certFile: join(folder, "cert"), keyFile: join(folder, "key") };
    nodes = await startCluster({ nodes: 1, settings: { ...files, certCheckMs: "250" } });
  });
  after(async () => {
    await nodes.close();
    rmSync(folder, { recursive: true, force: true });
  });

  it("loads a renewed certificate without a restart, and keeps serving connected clients", async () => {
    const endpoint = nodes.endpoint("n1");
    const client = await connect({ endpoints: [`https://${endpoint}`], tls: clientTls(null) });
    try {
      await client.put("a", "1");
      const server = async (): Promise<string> =>
        (await getSecurely(endpoint, "/health", clientTls(null))).server;
      expect(await server()).to.equal("raftkv test server");
      put("cert", "renewed");
      put("key", "renewed-key");
      const isRenewed = async (): Promise<true | null> =>
        (await server()) === "raftkv test renewed" ? true : null;
      await until("the new one is shown", isRenewed);
      expect((await client.get("a"))?.text()).to.equal("1");
    } finally {
      await client.close();
    }
  });

  it("goes on showing its peers a certificate that their CA accepts, and says so in its status", async () => {
    const [peerCertFile, peerKeyFile] = [join(folder, "peer-cert"), join(folder, "peer-key")];
    const install = (name: string): void => {
      copyFileSync(pemFile(name), peerCertFile);
      copyFileSync(pemFile(`${name}-key`), peerKeyFile);
    };
    install("server");
    const node = await startCluster({
      nodes: 1,
      settings: { ...PEER_TLS, peerCertFile, peerKeyFile, certCheckMs: "250" },
    });
    install("stranger");
    expect(
      await until("it is kept", async () => (await node.status("n1")).certificateKept ?? null),
    ).to.include(peerCertFile);
    const { host, port } = node.option("n1").listenPeer;
    expect((await getSecurely(`${host}:${port}`, "/", clientTls("server"))).server).to.equal(
      "raftkv test server",
    );
  });

  it("hangs up on a client without TLS, whose error suggests TLS", async () => {
    const error = await until("the node has answered before the deadline", async () => {
      const refusal = await refusalOf({ endpoints: [nodes.endpoint("n1")], timeoutMs: 500 });
      return refusal.message.includes("socket hang up") && refusal;
    });
    expect(error.code).to.equal("UNAVAILABLE");
    expect(error.message).to.contain("socket hang up: if it speaks TLS only, give tls.ca, or https://");
  });
});

describe("a node without TLS", () => {
  it("makes a TLS client fail with TLS_FAILED, and counts the refusal", async () => {
    const nodes = await startCluster({ nodes: 1 });
    const endpoint = nodes.endpoint("n1");
    const error = await refusalOf({ endpoints: [`https://${endpoint}`], tls: clientTls(null) });
    expect(error.code).to.equal("TLS_FAILED");
    expect(error.message).to.contain("the node speaks no TLS");
    expect(await metricOf(endpoint, "raftkv_connections_refused_total")).to.be.greaterThan(0);
  });
});
