// Real nodes, a client and the command use the files that an issuer such as Vault or cert-manager delivers.
import { execFile } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { PATIENTLY, codeOf, temporaryDirectory, until } from "@raftkv/kit";
import { RAFTKV, startCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { getSecurely } from "../../support/certificates.js";
import { issueWith, keyPemOf, pemOf, x509 } from "@raftkv/kit/harness/certificates";
import type { Issued, Wanted } from "@raftkv/kit/harness/certificates";

const authority = (name: string, more: Partial<Wanted> = {}) =>
  issueWith({ name, hosts: [], extensions: [new x509.BasicConstraintsExtension(true)], ...more });

describe("a CA file with only the issuing intermediate (C9)", () => {
  let root: Issued;
  let issuing: Issued;
  let files: Record<"ca" | "cert" | "key", string>;

  async function credentials(name: string, by = issuing, more: Partial<Wanted> = {}) {
    const own = await issueWith({ name, by, ...more });
    return {
      ca: Buffer.from(issuing.pem),
      cert: Buffer.from(pemOf([own, by, root])),
      key: Buffer.from(keyPemOf(own.keys)),
    };
  }

  function install(pems: Record<keyof typeof files, Buffer>): void {
    for (const part of ["ca", "cert", "key"] as const) writeFileSync(files[part], pems[part]);
  }

  function start(nodes: number): Promise<LocalNodes> {
    const { ca, cert, key } = files;
    const client = { certFile: cert, keyFile: key, trustedCaFile: ca, clientCertAuth: true };
    const peer = { peerCertFile: cert, peerKeyFile: key, peerTrustedCaFile: ca };
    return startCluster({ nodes, settings: { ...client, ...peer, certCheckMs: 250 } });
  }

  async function health(cluster: LocalNodes): Promise<{ code: unknown; err: string }> {
    const { cert, key } = await credentials("operator");
    const [RAFTKV_CERT, RAFTKV_KEY] = [`${files.cert}.own`, `${files.key}.own`];
    writeFileSync(RAFTKV_CERT, cert);
    writeFileSync(RAFTKV_KEY, key);
    const args = [RAFTKV, "health", "--endpoints", cluster.endpoint("n1"), PATIENTLY];
    const env = { RAFTKV_CACERT: files.ca, RAFTKV_CERT, RAFTKV_KEY };
    return new Promise((resolve) =>
      execFile(process.execPath, args, { env }, (error, _out, err) =>
        resolve({ code: error?.code ?? 0, err }),
      ),
    );
  }

  /** Asks an address as a client that trusts the root. */
  const ask = (address: string, tls: Awaited<ReturnType<typeof credentials>>) =>
    getSecurely(address, "/health", { ...tls, ca: Buffer.from(root.pem) });

  beforeEach(async () => {
    const folder = temporaryDirectory();
    files = { ca: join(folder, "ca.pem"), cert: join(folder, "cert.pem"), key: join(folder, "key.pem") };
    root = await authority("root");
    issuing = await authority("issuing", { by: root });
    install(await credentials("first"));
  });

  it("is enough for members, a client and the command, also after a renewal", async () => {
    const cluster = await start(2);
    const tls = await credentials("client");
    install(await credentials("second"));
    await until("it is renewed", async () => (await ask(cluster.endpoint("n1"), tls)).server === "second");
    await cluster.restart("n2");
    const client = await cluster.connect({ tls });
    await client.put("key", "value");
    expect((await client.get("key"))?.text()).to.equal("value");
    await until("health passes", async () => (await health(cluster)).code === 0);
  });

  it("trusts no other intermediate of its root, and none that has expired", async () => {
    const [sibling, expired] = [
      await authority("sibling", { by: root }),
      await authority("expired", { by: root, to: new Date("2021") }),
    ];
    writeFileSync(files.ca, pemOf([issuing, expired]));
    const cluster = await start(1);
    const { host, port } = cluster.option("n1").listenPeer;
    for (const address of [cluster.endpoint("n1"), `${host}:${port}`]) {
      expect((await ask(address, await credentials("friend"))).status).not.to.equal(403);
      for (const by of [sibling, expired])
        expect((await ask(address, await credentials("stranger", by))).status, by.subject).to.equal(403);
    }
    const tls = { ...(await credentials("client")), ca: pemOf([sibling]) };
    expect(await codeOf(cluster.connect({ tls }))).to.equal("TLS_FAILED");
  });

  it("has health name a renewal that the node cannot load, while its exit code and the probes stay", async () => {
    const cluster = await start(1);
    const [tls, old] = [await credentials("client"), readFileSync(files.key)];
    const kept = async () => (await cluster.status("n1")).certificateKept ?? null;
    writeFileSync(files.key, tls.key);
    await until("it is kept", kept);
    const { code, err } = await health(cluster);
    expect(code, err).to.equal(0);
    expect(err).to.include("n1 keeps its old certificate").and.include(files.key);
    for (const probe of ["/health", "/ready", "/voting", "/reached"])
      expect(
        (await getSecurely(cluster.endpoint("n1"), probe, { ...tls, ca: Buffer.from(root.pem) })).status,
        probe,
      ).to.equal(200);
    writeFileSync(files.key, old);
    await until("the warning ends", async () => (await kept()) === null);
  });
});
