import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { pemFile, temporaryDirectory, until } from "@raftkv/kit";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { startCluster } from "@raftkv/kit/cluster";
import type { Tls } from "@raftkv/launcher";
import { startLine } from "../../dist/commands/member-start.js";
import { PATIENTLY, raftkv } from "../support/captured.js";
import type { Captured } from "../support/captured.js";
import { PATIENT_NODES } from "../support/process.js";

const CACERT = ["--cacert", pemFile("ca")];
const OWN = ["--cert", pemFile("client"), "--key", pemFile("client-key")];
const VARIABLES = {
  RAFTKV_CACERT: pemFile("ca"),
  RAFTKV_CERT: pemFile("client"),
  RAFTKV_KEY: pemFile("client-key"),
};
/** The settings of a node that requires client certificates and uses TLS with its peers. */
const NODE = {
  certFile: pemFile("server"),
  keyFile: pemFile("server-key"),
  clientCertAuth: true,
  trustedCaFile: pemFile("ca"),
  peerCertFile: pemFile("server"),
  peerKeyFile: pemFile("server-key"),
  peerTrustedCaFile: pemFile("ca"),
} as const;

describe("the commands on a cluster that speaks TLS", () => {
  let cluster: LocalNodes;
  let cwd = "";
  before(async () => {
    cwd = temporaryDirectory();
    cluster = await startCluster({ nodes: 1, settings: NODE });
  });
  after(async () => {
    await cluster?.close();
    rmSync(cwd, { recursive: true, force: true });
  });

  const run = (args: readonly string[], env: Record<string, string> = {}): Promise<Captured> =>
    raftkv(args, { cwd, env: { RAFTKV_ENDPOINTS: cluster.endpoints.join(), ...env } });

  it("kv put and get take --cacert, --cert and --key, and do not confuse --key with the KEY argument", async () => {
    expect(await run(["kv", "put", "greeting", "hello", ...CACERT, ...OWN])).to.include({ code: 0, err: "" });
    const key = `--key=${pemFile("client-key")}`;
    const found = await run(["kv", "get", ...CACERT, "--cert", pemFile("client"), key, "greeting"]);
    expect(found.out.toString()).to.equal("hello");
    expect((await run(["kv", "get", ...CACERT, ...OWN, "--", "--key"])).code).to.equal(1);
  });

  for (const line of [
    "kv get greeting",
    "member list",
    "status",
    "health",
    `top --once --interval 100ms ${PATIENTLY}`,
    "admin checkpoint",
    "admin hash",
    "snapshot save a.snap",
  ]) {
    it(`raftkv ${line} takes the TLS files from environment variables`, async () => {
      const { code, err } = await run(line.split(" "), VARIABLES);
      expect(code, err).to.equal(0);
      expect(err).to.match(line === "status" || line === "health" ? /^authentication is off.*\n$/ : /^$/);
    });
  }

  it("a TLS failure names the option that is missing", async () => {
    const plain = await until("the node has answered before the deadline", async () => {
      const result = await run(["kv", "get", "greeting", "--timeout", "1s"]);
      return result.err.includes("TLS") && result;
    });
    expect(plain).to.include({ code: 3 });
    expect(plain.err).to.match(/if it speaks TLS only, give --cacert, or https:\/\/ .*\(UNAVAILABLE\)\n$/);
    expect((await run(["status"])).err).to.contain("if it speaks TLS only, give --cacert");
    const untrusted = await run(["kv", "get", "greeting", "--endpoints", `https://${cluster.endpoints[0]}`]);
    expect(untrusted.err).to.match(/not trusted: .*; set --cacert to the CA/);
    const bare = await run(["kv", "get", "greeting", ...CACERT]);
    expect(bare.err).to.match(/none was shown; check --cert and --key/);
    for (const command of [["status"], ["health"], ["snapshot", "save", "b.snap"]]) {
      const { code, err, out } = await run([...command, ...CACERT]);
      expect(code).to.equal(3);
      expect(`${out.toString()}${err}`, command[0]).to.contain("none was shown; check --cert and --key");
    }
  });

  it("conflicting TLS options, and files without the expected PEM block, are refused with exit code 2", async () => {
    writeFileSync(join(cwd, "none.pem"), "");
    writeFileSync(join(cwd, "key.pem"), "-----BEGIN EC PRIVATE KEY-----\n");
    for (const [args, message] of [
      [["--cert", pemFile("client")], /--cert and --key must be given together/],
      [["--cacert", "nowhere.pem"], /--cacert is "nowhere\.pem", but must be .*\(ENOENT\)/],
      [["--cacert", "none.pem"], /--cacert is "none\.pem", but must be a file in PEM/],
      [["--cacert", "key.pem"], /--cacert is "key\.pem", but must be .* -----BEGIN CERTIFICATE-----/],
      [["--cert", "key.pem"], /--cert is "key\.pem", but must be .* -----BEGIN CERTIFICATE-----/],
      [["--key", pemFile("client")], /--key is ".*", but must be .* -----BEGIN PRIVATE KEY-----/],
      [["--key"], /--key needs a value/],
      [["--endpoints", "http://127.0.0.1:1", ...CACERT], /require https:\/\//],
      [["--endpoints", "http://127.0.0.1:1,https://127.0.0.1:2"], /must not mix http:\/\/ and https:/],
    ] as const) {
      const { code, err } = await run(["kv", "get", "greeting", ...args]);
      expect(err).to.match(message);
      expect(code).to.equal(2);
    }
  });

  it("a private key given in place of its file name is not echoed", async () => {
    const env = { RAFTKV_KEY: "-----BEGIN PRIVATE KEY-----\nMIGH" };
    const { code, err } = await run(["kv", "get", "greeting"], env);
    expect(code).to.equal(2);
    expect(err)
      .to.match(/RAFTKV_KEY must be the name of a file/)
      .and.not.to.contain("MIGH");
  });

  it("--help lists the option as --key, not by its internal name tls-key", async () => {
    const { out } = await run(["kv", "get", "--help"]);
    expect(out.toString()).to.match(/^ +--key {2,}the certificate's private key/m);
    expect(out.toString()).not.to.contain("tls-key");
  });

  it("the start command for a new member has certificate options instead of --insecure", () => {
    const line = (tls: Tls): string => startLine("n4", "10.0.0.4:7501", { witness: false, tls });
    expect(line({}))
      .to.contain("--peer-cert-file")
      .and.not.to.match(/--insecure|--client-cert-auth/);
    const own = { cert: Buffer.from("its own"), key: Buffer.from("its key") };
    expect(line(own)).to.contain("--client-cert-auth --trusted-ca-file FILE");
  });
});

describe("raftkv cluster start with certificates in its variables", () => {
  let cwd = "";
  before(() => {
    cwd = temporaryDirectory();
  });
  after(async () => {
    await raftkv(["cluster", "stop"], { cwd });
    rmSync(cwd, { recursive: true, force: true });
  });

  const node = {
    RAFTKV_CERT_FILE: NODE.certFile,
    RAFTKV_KEY_FILE: NODE.keyFile,
    RAFTKV_CLIENT_CERT_AUTH: "true",
    RAFTKV_TRUSTED_CA_FILE: NODE.trustedCaFile,
    RAFTKV_PEER_CERT_FILE: NODE.peerCertFile,
    RAFTKV_PEER_KEY_FILE: NODE.peerKeyFile,
    RAFTKV_PEER_TRUSTED_CA_FILE: NODE.peerTrustedCaFile,
  };
  const start = ["cluster", "start", "--nodes", "2", "--client-port", "0", "--peer-port", "0", "--detach"];

  it("needs RAFTKV_CERT and RAFTKV_KEY if the nodes require client certificates", async () => {
    const { code, err } = await raftkv(start, { cwd, env: node });
    expect(err).to.match(/RAFTKV_CERT and RAFTKV_KEY/);
    expect(code).to.equal(2);
  });

  it("passes the certificates to its nodes, which other commands then reach over TLS @long", async () => {
    const env = { ...node, ...VARIABLES, ...PATIENT_NODES };
    const started = await raftkv(start, { cwd, env });
    expect(started.code, started.err).to.equal(0);
    expect(await raftkv(["kv", "put", "greeting", "hello"], { cwd, env: VARIABLES })).to.include({ code: 0 });
    expect((await raftkv(["health"], { cwd, env: VARIABLES })).code).to.equal(0);
  });
});
