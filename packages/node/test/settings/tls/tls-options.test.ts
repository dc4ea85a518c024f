import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ConfigurationError, checkStart, freePorts, parseNodeOptions } from "@raftkv/node";
import type { NodeOptions, RawNodeOptions } from "@raftkv/node";
import { expect } from "chai";
import { pemFile } from "@raftkv/kit";
import { CLIENT_MUTUAL_TLS, CLIENT_TLS, PEER_TLS } from "../../support/certificates.js";

const RAW: RawNodeOptions = {
  name: "n1",
  dataDir: "/tmp/raftkv-n1",
  listenClient: "127.0.0.1:7401",
  listenPeer: "127.0.0.1:7501",
};

function parse(change: RawNodeOptions = {}, env: Record<string, string> = {}): NodeOptions {
  return parseNodeOptions({ ...RAW, ...change }, env);
}

function failureOf(change: RawNodeOptions, env: Record<string, string> = {}): ConfigurationError {
  try {
    parse(change, env);
  } catch (error) {
    if (error instanceof ConfigurationError) return error;
    throw error;
  }
  throw new Error("it was accepted");
}

describe("the TLS settings", () => {
  let folder = "";
  before(() => {
    folder = mkdtempSync(join(tmpdir(), "raftkv-tls-"));
    writeFileSync(join(folder, "empty.pem"), "");
    const broken = ["-----BEGIN CERTIFICATE-----", "AAAA", "-----END CERTIFICATE-----", ""].join("\n");
    writeFileSync(join(folder, "broken.pem"), broken);
  });
  after(() => rmSync(folder, { recursive: true, force: true }));

  it("are off by default, and separate for the client and peer addresses", () => {
    expect(parse()).to.include({ clientCertificates: null, peerCertificates: null });
    const { clientCertificates, peerCertificates } = parse(CLIENT_TLS);
    expect(clientCertificates).to.deep.include({ who: "clients", ca: null });
    expect(clientCertificates?.cert).to.deep.equal({ setting: "--cert-file", path: pemFile("server") });
    expect(peerCertificates).to.equal(null);
    expect(parse(PEER_TLS).clientCertificates).to.equal(null);
    expect(parse(PEER_TLS).peerCertificates?.ca?.path).to.equal(pemFile("ca"));
  });

  it("require client certificates only with --client-cert-auth", () => {
    expect(parse(CLIENT_MUTUAL_TLS).clientCertificates?.ca?.path).to.equal(pemFile("ca"));
    expect(parse({ ...CLIENT_MUTUAL_TLS, clientCertAuth: false }).clientCertificates?.ca).to.equal(null);
  });

  const { certFile, keyFile } = CLIENT_TLS;
  const { peerCertFile, peerKeyFile, peerTrustedCaFile } = PEER_TLS;
  const client = (name: string) => ({ certFile: pemFile(name), keyFile: pemFile(`${name}-key`) });
  // Each row has a title, the wrong options, the flag that the error blames, and a pattern for its message.
  const wrong: readonly (readonly [string, RawNodeOptions, string, RegExp])[] = [
    ["a certificate alone", { certFile }, "--key-file", /is missing: the private key of the certificate in/],
    ["a key alone", { keyFile }, "--cert-file", /is missing: a certificate/],
    ["a file that is not there", { certFile: "/nowhere.pem", keyFile }, "--cert-file", /nowhere.*ENOENT/],
    ["a folder", { certFile: "/", keyFile }, "--cert-file", /EISDIR/],
    ["another one's key", { certFile, keyFile: pemFile("client-key") }, "--key-file", /the private key of/],
    ["a certificate as the key", { certFile, keyFile: certFile }, "--key-file", /a private key in PEM/],
    ["a key as the certificate", { certFile: keyFile, keyFile }, "--cert-file", /a certificate in PEM/],
    ["a client's certificate", client("client"), "--cert-file", /with serverAuth in its extended key usage/],
    ["cert auth without a CA", { ...CLIENT_TLS, clientCertAuth: true }, "--trusted-ca-file", /is missing/],
    ["cert auth without TLS", { clientCertAuth: true }, "--cert-file", /nothing that --client-cert-auth/],
    [
      "a CA without --client-cert-auth, which would seem to keep clients out but would not",
      { ...CLIENT_TLS, trustedCaFile: pemFile("ca") },
      "--client-cert-auth",
      /is missing: true or false/,
    ],
    ["members without a CA", { peerCertFile, peerKeyFile }, "--peer-trusted-ca-file", /is missing/],
    ["members' CA alone", { peerTrustedCaFile }, "--peer-cert-file", /is missing/],
    [
      "a member's certificate that is for clients only",
      { ...PEER_TLS, peerCertFile: pemFile("client"), peerKeyFile: pemFile("client-key") },
      "--peer-cert-file",
      /serverAuth and clientAuth/,
    ],
  ];
  for (const [what, change, setting, message] of wrong) {
    it(`refuse ${what}`, () => {
      const failure = failureOf(change);
      expect(failure).to.include({ code: "BAD_CONFIGURATION", setting });
      expect(failure.message).to.match(message);
    });
  }

  it("refuse PEM text in place of a file name, without echoing what may be a private key", () => {
    const env = { RAFTKV_KEY_FILE: readFileSync(pemFile("server-key"), "utf8") };
    const { message } = failureOf({ certFile }, env);
    expect(message).to.equal(
      'RAFTKV_KEY_FILE is "-----BEGIN …", but must be the name of a file, not what is in it',
    );
  });

  it("refuse an empty or malformed file, and name the flag or variable that gave it", () => {
    const empty = { ...CLIENT_MUTUAL_TLS, trustedCaFile: join(folder, "empty.pem") };
    expect(failureOf(empty).message).to.match(/^--trusted-ca-file is ".*empty\.pem", but must be .* PEM/);
    const env = { RAFTKV_CERT_FILE: join(folder, "broken.pem") };
    expect(failureOf({ keyFile }, env).message).to.match(/^RAFTKV_CERT_FILE is ".*broken\.pem"/);
  });

  it("make --insecure unnecessary beyond loopback, but only for the address with TLS (C9)", () => {
    const far = { listenClient: "10.0.0.1:7401" };
    const farPeer = { listenPeer: "10.0.0.1:7501" };
    expect(parse({ ...far, ...CLIENT_TLS }).listenClient.host).to.equal("10.0.0.1");
    expect(parse({ ...farPeer, ...PEER_TLS }).listenPeer.host).to.equal("10.0.0.1");
    expect(failureOf({ ...far, ...PEER_TLS }).message).to.match(/--cert-file .*--insecure/);
    expect(failureOf({ ...farPeer, ...CLIENT_TLS }).message).to.match(/--peer-cert-file .*--insecure/);
  });

  it("get a warning from --check for an expired certificate, or one for another host", async () => {
    const [clientPort, peerPort] = await freePorts(2);
    const raw: RawNodeOptions = {
      ...client("expired"),
      ...PEER_TLS,
      name: "n1",
      dataDir: join(folder, "n1"),
      join: true,
      listenClient: `127.0.0.1:${clientPort}`,
      listenPeer: `127.0.0.1:${peerPort}`,
      advertisePeer: "n1.example.org:7501",
    };
    const { remarks } = await checkStart(raw, {
      RAFTKV_CLUSTER_ID: "1",
      RAFTKV_CACERT: "ca.pem",
      RAFTKV_CERT: "",
      RAFTKV_KEY: "",
    });
    expect(remarks).to.have.length(2);
    expect(remarks[0]).to.match(/expired\.pem expired on Jan +1 .*2021 GMT: clients refuse it/);
    expect(remarks[1]).to.match(/server\.pem is not for n1\.example\.org, where members connect/);
  });
});
