import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "@raftkv/client";
import type { ConnectOptions, TlsOptions } from "@raftkv/client";
import { expect } from "chai";
import { PATIENCE_MS, closeWithTest, temporaryDirectory, until } from "@raftkv/kit";
import { toSecureDial } from "../../dist/options/tls-options.js";
import { FakeNode, followingScript, servingScript } from "../support/fake-node.js";
import type { FakeNodeOptions } from "../support/fake-node.js";
import { connected, failure, withFakeNodes } from "../support/help.js";

function pem(name: string): Buffer {
  return readFileSync(new URL(`../../../../tests/certificates/${name}.pem`, import.meta.url));
}

const CA = pem("ca");
const SERVER = { cert: pem("server"), key: pem("server-key") };

async function leader(options: FakeNodeOptions = { tls: SERVER }): Promise<FakeNode> {
  const node = await FakeNode.start({ script: servingScript(), ...options });
  node.leader = node.asLeader(1);
  return node;
}

describe("a client over TLS", () => {
  withFakeNodes();

  it("uses TLS for all nodes, including a leader whose hint has no scheme", async () => {
    const first = await leader();
    const other = await FakeNode.start({
      name: "n2",
      leader: first.leader,
      script: followingScript(),
      tls: SERVER,
    });
    const client = await connected({ endpoints: [`https://${other.address}`], tls: { ca: CA } });
    expect(await client.put("k", "v")).to.deep.equal({ revision: 1 });
    expect(first.requests).to.have.length(1);
  });

  it("refuses CAs and a chain of which one certificate is damaged, naming the line", async () => {
    const joined = (first: Buffer): string => `${first.toString().trimEnd()}${pem("other-ca").toString()}`;
    for (const [name, tls, first] of [
      ["ca", { ca: joined(CA) }, CA],
      ["cert", { ca: CA, cert: joined(SERVER.cert), key: SERVER.key }, SERVER.cert],
    ] as const) {
      const line = first.toString().trimEnd().split("\n").length;
      const error = await failure(connect({ endpoints: ["127.0.0.1:1"], tls }), "INVALID_ARGUMENT");
      expect(error.message).to.contain(`${name} cannot be used: line ${line} has an END and a BEGIN`);
    }
  });

  it("keeps its CAs when the renewed ones are damaged, and warns once, naming the line", async () => {
    const warnings: string[] = [];
    const hear = ({ message }: Error): void => void warnings.push(message);
    let ca = CA;
    const dial = toSecureDial(() => ({ ca }));
    const before = dial();
    ca = Buffer.concat([CA, pem("other-ca").subarray(0, 200)]);
    process.on("warning", hear);
    try {
      expect(dial()).to.equal(before);
      expect(dial()).to.equal(before);
      await new Promise(setImmediate);
    } finally {
      process.off("warning", hear);
    }
    expect(warnings).to.have.length(1);
    expect(warnings[0]).to.contain(
      `line ${CA.toString().split("\n").length} begins a block that has no -----END`,
    );
  });

  it("needs no https:// where tls is given, and takes strings", async () => {
    const node = await leader();
    const client = await connected({ endpoints: [node.address], tls: { ca: CA.toString() } });
    expect((await client.put("k", "v")).revision).to.equal(1);
  });

  it("fails at once with TLS_FAILED if it does not trust the node's CA", async () => {
    const node = await leader();
    const endpoints = [`https://${node.address}`];
    const others: readonly Partial<ConnectOptions>[] = [{}, { tls: { ca: pem("other-ca") } }];
    for (const options of others) {
      const error = await failure(connect({ endpoints, timeoutMs: PATIENCE_MS, ...options }), "TLS_FAILED");
      expect(error.message).to.match(/^the node's certificate is not trusted: .*; set tls\.ca to the CA/);
      expect(error).to.include({ retryable: false, outcomeKnown: true });
    }
    expect(node.hellos).to.deep.equal([]);
  });

  it("refuses an expired certificate, unless rejectUnauthorized is false", async () => {
    const node = await leader({ tls: { cert: pem("expired"), key: pem("expired-key") } });
    const endpoints = [node.address];
    const error = await failure(connect({ endpoints, tls: { ca: CA } }), "TLS_FAILED");
    expect(error.message).to.contain("CERT_HAS_EXPIRED");
    const client = await connected({ endpoints, tls: { rejectUnauthorized: false } });
    await client.put("k", "v");
  });

  it("verifies the certificate against serverName", async () => {
    const node = await leader();
    const to = (serverName: string): ConnectOptions => ({
      endpoints: [node.address],
      tls: { ca: CA, serverName },
    });
    const error = await failure(connect(to("n1.example.org")), "TLS_FAILED");
    expect(error.message).to.contain("n1.example.org").and.contain("--extra-hosts").and.not.contain("tls.ca");
    await (await connected(to("localhost"))).put("k", "v");
  });

  it("fails with TLS_FAILED and says so if the node does not speak TLS", async () => {
    const node = await leader({});
    const error = await failure(connect({ endpoints: [`https://${node.address}`] }), "TLS_FAILED");
    expect(error.message).to.match(/^the node speaks no TLS: connect without TLS/);
  });

  it("calls a tls function for each connection, and keeps the last result while the function throws", async () => {
    const node = await leader();
    let asked = 0;
    const tls = (): TlsOptions => {
      asked += 1;
      if (asked > 2) throw new Error("the file is being written");
      return { ca: CA };
    };
    const client = await connected({ endpoints: [node.address], tls });
    for (let round = 0; round < 2; round += 1) {
      const before = asked;
      node.cut();
      await until("it is asked again", () => asked > before);
      expect(await client.get("k")).to.equal(null);
    }
  });

  it("takes its endpoints and certificates from a client's folder, and reads renewed ones", async () => {
    const [node, clientDir] = [await leader(), temporaryDirectory()];
    const write = (name: string, data: Buffer | string) => writeFileSync(join(clientDir, name), data);
    write("endpoints", `\uFEFF# the nodes\r\nhttps://${node.address} # n1\r\n`);
    write("ca.pem", CA);
    write("cert.pem", pem("client"));
    const incomplete = await failure(connect({ clientDir }), "INVALID_ARGUMENT");
    expect(incomplete.message).to.contain("key.pem");
    await failure(connect({ clientDir: "" }), "INVALID_ARGUMENT");

    write("key.pem", pem("client-key"));
    const misnamed = connect({ clientDir, tls: { serverName: "other.example" } });
    await failure(misnamed, "TLS_FAILED");
    const client = await connect({ clientDir });
    closeWithTest(client);
    expect(await client.get("k")).to.equal(null);
    write("ca.pem", pem("other-ca"));
    node.cut();
    await until("the new CA is in use", () => client.get("k", { timeoutMs: 100 }).then(() => false, Boolean));
  });

  for (const [what, tls] of Object.entries({
    "a certificate without its key": { cert: SERVER.cert },
    "the key of another one": { cert: SERVER.cert, key: pem("client-key") },
    "the name of a file": { ca: "ca.pem" },
    "a CA that is cut short": { ca: CA.subarray(0, 100) },
    "a number": { ca: 7 },
    "an address as a name": { ca: CA, serverName: "127.0.0.1" },
    "a promise": Promise.resolve({ ca: CA }),
    "no object": "ca.pem",
  })) {
    it(`refuses tls options with ${what} before it dials`, async () => {
      const node = await leader();
      const options = { endpoints: [node.address], tls: tls as TlsOptions };
      expect((await failure(connect(options), "INVALID_ARGUMENT")).message).to.match(/^tls: /);
      expect(node.dialled).to.equal(0);
    });
  }
});
