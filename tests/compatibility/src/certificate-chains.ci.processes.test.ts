// The last release is the reference for which certificates are accepted (C9). Each build's clients meet its own node,
// with every sensible content of the certificate files and the CA files.
import { writeFileSync } from "node:fs";
import { get } from "node:https";
import { join } from "node:path";
import {
  ALONE,
  PATIENCE_MS,
  PATIENT,
  PATIENTLY,
  byTier,
  closeWithTest,
  skipFor,
  temporaryDirectory,
  until,
} from "@raftkv/kit";
import { issueWith, keyPemOf, pemOf, x509 } from "@raftkv/kit/harness/certificates";
import type { Issued, Wanted } from "@raftkv/kit/harness/certificates";
import { freePorts } from "@raftkv/node";
import { expect } from "chai";
import { TODAY } from "./build.js";
import type { Build } from "./build.js";
import { releasedBuild, whyNoReleasedBuild } from "./from-history.js";
import { LAST_RELEASE } from "./releases.js";

const IS_CA = new x509.BasicConstraintsExtension(true);
/** This name constraint permits only the DNS name "a". */
const ONLY_A = new x509.Extension("2.5.29.30", true, Buffer.from("3007a0053003820161", "hex"));
const HOSTS: Wanted["hosts"] = [
  { type: "ip", value: "127.0.0.1" },
  { type: "dns", value: "node.test" },
];
/** The flaws of the topmost CA. Only a check that goes up to it can see them. */
const FLAWS: Readonly<Record<string, Partial<Wanted>>> = {
  "a sound root": {},
  "an expired root": { to: new Date("2021") },
  "a root that forbids the names": { extensions: [IS_CA, ONLY_A] },
};

/** The files of a node or a client, as paths and as bytes. */
interface Party {
  readonly label: string;
  readonly hasRoot: boolean;
  readonly paths: Readonly<Record<"ca" | "cert" | "key", string>>;
  readonly pems: Readonly<Record<"ca" | "cert" | "key", Buffer>>;
}

/** Returns a party for each pair of a certificate file and a CA file. The certificate has `tiers` CAs above it. */
async function partiesOf(tiers: number, flaw: Partial<Wanted>): Promise<Party[]> {
  const root = await issueWith({ name: "root", hosts: [], extensions: [IS_CA], ...flaw });
  const authorities = [root];
  while (authorities.length < tiers) {
    const name = `ca${authorities.length}`;
    authorities.unshift(await issueWith({ name, by: authorities[0], hosts: [], extensions: [IS_CA] }));
  }
  const own = await issueWith({ name: "own", by: authorities[0], hosts: HOSTS ?? [] });
  const [issuing = root] = authorities;
  const nameOf = (list: readonly Issued[]): string => list.map(({ subject }) => subject.slice(3)).join("+");
  const lists = [[root], authorities, [...new Set([issuing, root])], authorities.slice(0, -1), [issuing]];
  const caFiles = new Map(lists.filter((list) => list.length > 0).map((list) => [nameOf(list), list]));
  const certFiles = Array.from({ length: tiers + 1 }, (_, count) => [own, ...authorities.slice(0, count)]);
  return certFiles.flatMap((chain) =>
    [...caFiles.values()].map((trusted) => {
      const pems = { ca: pemOf(trusted), cert: pemOf(chain), key: Buffer.from(keyPemOf(own.keys)) };
      const folder = temporaryDirectory();
      const paths = { ca: join(folder, "ca"), cert: join(folder, "cert"), key: join(folder, "key") };
      for (const part of ["ca", "cert", "key"] as const) writeFileSync(paths[part], pems[part]);
      return {
        label: `${nameOf(chain)} trusting ${nameOf(trusted)}`,
        hasRoot: trusted.includes(root),
        paths,
        pems,
      };
    }),
  );
}

/** Returns, for each client, whether the library, the command and another member get through to the node. */
async function outcomes(build: Build, { paths }: Party, clients: readonly Party[]): Promise<string[]> {
  const [{ parseNodeOptions, startNode }, { connect }] = [
    await build.load("@raftkv/node"),
    await build.load("@raftkv/client"),
  ];
  const [listenClient, listenPeer] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`) as [
    string,
    string,
  ];
  const settings = {
    ...PATIENT,
    ...ALONE,
    name: "n1",
    dataDir: temporaryDirectory(),
    init: true,
    initialCluster: `n1=${listenPeer}`,
    listenClient,
    listenPeer,
    logLevel: "silent",
    clientCertAuth: true,
    certFile: paths.cert,
    keyFile: paths.key,
    trustedCaFile: paths.ca,
    peerCertFile: paths.cert,
    peerKeyFile: paths.key,
    peerTrustedCaFile: paths.ca,
  };
  const node = closeWithTest(await startNode(parseNodeOptions(settings, {})));
  await until("it leads", async () => (await node.status({ hash: false })).role === "leader");
  const lines: string[] = [];
  for (const { label, paths: files, pems } of clients) {
    const library = await connect({ endpoints: listenClient, tls: pems, timeoutMs: PATIENCE_MS }).then(
      (client) => client.close().then(() => "connects"),
      () => "refused",
    );
    const flags = ["--cacert", files.ca, "--cert", files.cert, "--key", files.key, PATIENTLY];
    const { exitCode } = await build.command(["status", "--endpoints", listenClient, ...flags]);
    const member = await new Promise((resolve, reject) => {
      const options = { agent: false, cert: pems.cert, key: pems.key, rejectUnauthorized: false };
      get(`https://${listenPeer}/`, options, (answer) => resolve(answer.resume().statusCode)).on(
        "error",
        reject,
      );
    });
    lines.push(
      `${label}: library ${library}, command ${exitCode === 0 ? "passes" : "fails"}, member ${member === 403 ? "refused" : "taken"}`,
    );
  }
  await node.close();
  return lines;
}

describe("certificates of one to three tiers (C9)", () => {
  before(function () {
    skipFor(this, whyNoReleasedBuild(LAST_RELEASE));
  });

  for (const [what, flaw] of Object.entries(FLAWS))
    for (const tiers of [1, 2, 3])
      it(`are judged as before, with ${tiers} below ${what}${tiers !== 2 || flaw.to ? " @long" : ""}`, async () => {
        const parties = await partiesOf(tiers, flaw);
        const reference = await releasedBuild(LAST_RELEASE);
        const seen: string[] = [];
        for (const [at, node] of parties.entries()) {
          // The short form gives each node half of the clients.
          const clients = parties.filter(
            ({ hasRoot }, other) => hasRoot === node.hasRoot && (at + other) % byTier(tiers, 1) === 0,
          );
          const found = await outcomes(TODAY, node, clients);
          expect(found, `the node has ${node.label}`).to.deep.equal(await outcomes(reference, node, clients));
          if (node.hasRoot) seen.push(...found);
        }
        const isAnyServed = seen.some((line) =>
          line.endsWith("library connects, command passes, member taken"),
        );
        expect(isAnyServed).to.equal(flaw === FLAWS["a sound root"]);
      });

  it("name the remedy if a CA file has a root, but not that of its intermediate", async () => {
    const parties = await partiesOf(2, {});
    const party = parties.find(({ label }) => label === "own trusting ca1") ?? expect.fail("no such party");
    const unrelated = await issueWith({ name: "unrelated", hosts: [], extensions: [IS_CA] });
    const [listenClient, listenPeer] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`) as [
      string,
      string,
    ];
    const { parseNodeOptions, startNode } = await TODAY.load("@raftkv/node");
    const settings = {
      name: "n1",
      dataDir: temporaryDirectory(),
      init: true,
      initialCluster: `n1=${listenPeer}`,
      listenClient,
      listenPeer,
      logLevel: "silent",
      certFile: party.paths.cert,
      keyFile: party.paths.key,
    };
    closeWithTest(await startNode(parseNodeOptions(settings, {})));
    writeFileSync(party.paths.ca, Buffer.concat([party.pems.ca, pemOf([unrelated])]));
    const { stderr, stdout } = await TODAY.command([
      "status",
      "--endpoints",
      listenClient,
      "--cacert",
      party.paths.ca,
    ]);
    expect(stdout + stderr).to.contain("needs the root of each of its intermediates");
  });
});
