// The nodes listen on all of this machine's addresses, and are dialled on loopback.
import { rmSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { PATIENT, closeWithTest, failure, temporaryDirectory, until } from "@raftkv/kit";
import { checkStart, exitCodeOf, freePorts, parseNodeOptions, startNode } from "@raftkv/node";
import type { RawNodeOptions } from "@raftkv/node";
import { expect } from "chai";

const pem = (name: string): string =>
  fileURLToPath(new URL(`../../../../tests/certificates/${name}.pem`, import.meta.url));
const CERTIFICATE = { certFile: pem("server"), keyFile: pem("server-key") };
const CLIENT_CERTIFICATES = { clientCertAuth: true, trustedCaFile: pem("ca") };

async function plan(count: number): Promise<[RawNodeOptions, ...RawNodeOptions[]]> {
  const [dir, ports] = [temporaryDirectory(), await freePorts(2 * count)];
  const peers = ports.slice(count).map((port) => `127.0.0.1:${port}`);
  return peers.map((listenPeer, at) => ({
    ...PATIENT,
    ...CERTIFICATE,
    logLevel: "silent",
    replaceAfterMs: 1_000,
    name: `n${at}`,
    dataDir: join(dir, `n${at}`),
    listenPeer,
    listenClient: `0.0.0.0:${ports[at]}`,
    advertiseClient: `127.0.0.1:${ports[at]}`,
    initialCluster: peers.map((peer, other) => `n${other}=${peer}`).join(),
  })) as [RawNodeOptions];
}

const start = async (settings: RawNodeOptions) =>
  closeWithTest(await startNode(parseNodeOptions(settings, {})));
const votes = (node: Awaited<ReturnType<typeof start>>) =>
  until("it votes", async () => (await node.status({ hash: false })).voting);

describe("a node that has a certificate on a network, and asks its clients for none (C9)", () => {
  it("founds no cluster, and names both ways out", async () => {
    const [node] = await plan(1);
    const errors = [
      await failure(checkStart({ ...node, init: true }, {})),
      await failure(start({ ...node, init: true })),
      await failure((await start({ ...node, auto: true })).ended),
    ];
    for (const error of errors) {
      expect(exitCodeOf(error)).to.equal(2);
      expect(error.message).to.contain("--client-cert-auth").and.to.contain("--insecure");
    }
  });

  it("founds one on either way", async () => {
    for (const way of [{ insecure: true }, CLIENT_CERTIFICATES])
      await votes(await start({ ...(await plan(1))[0], init: true, ...way }));
  });

  it("resumes its cluster, and replaces a member of it", async () => {
    const all = (await plan(3)).map((node) => ({ ...node, auto: true }));
    const founders = await Promise.all(all.map((node) => start({ ...node, insecure: true })));
    await Promise.all(founders.map(votes));
    await Promise.all(founders.map((node) => node.close()));
    rmSync(String(all[0]?.dataDir), { recursive: true });
    await Promise.all((await Promise.all(all.map(start))).map(votes));
  });
});

describe("--initial-auth (A12)", () => {
  it("needs certificates on both addresses, unless the node has data", async () => {
    const [planned] = await plan(1);
    const node = { ...planned, ...CLIENT_CERTIFICATES, init: true };
    expect((await failure(start({ ...node, initialAuth: true }))).message).to.contain("--peer-cert-file");
    await (await start(node)).close();
    await votes(await start({ ...node, initialAuth: true }));
  });
});
