import { execFile } from "node:child_process";
import { existsSync, statSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { dirname, join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { expect } from "chai";
import { rolldown } from "rolldown";
import { connectOnly } from "@raftkv/client/internal";
import type { Client } from "@raftkv/client";
import { PATIENCE_MS, closeWithTest, httpGet, until } from "@raftkv/kit";
import { issueWith, keyPemOf, x509 } from "@raftkv/kit/harness/certificates";
import type { Wanted } from "@raftkv/kit/harness/certificates";
import { probeStatus } from "@raftkv/launcher";
import { embedNode } from "../../dist/embed.js";
import type { EmbedLogger, EmbedOptions, EmbedState } from "../../dist/embed.js";
import { nodeOf, nodesOf, planMembers } from "./members.js";

const PATIENTLY = { timeoutMs: PATIENCE_MS };
const ENTRY = fileURLToPath(new URL("../../dist/embed.js", import.meta.url));
const runNodeJs = (...args: string[]) => promisify(execFile)(process.execPath, args);

/** Embeds a node in this process, and records its states and log lines. */
async function embed(options: EmbedOptions) {
  const states: EmbedState[] = [];
  const lines: { level: string; fields: Record<string, unknown>; message: string }[] = [];
  const at = (level: string) => (fields: object, message: string) =>
    void lines.push({ level, fields: { ...fields }, message });
  const logger: EmbedLogger = { debug: at("debug"), info: at("info"), warn: at("warn"), error: at("error") };
  const node = closeWithTest(await embedNode({ ...options, logger, onState: (state) => states.push(state) }));
  return { node, states, lines };
}

async function failureOf(promise: Promise<unknown>): Promise<Error & { code: string }> {
  const error: unknown = await promise.then(() => null).catch((thrown: unknown) => thrown);
  expect(error).to.be.instanceOf(Error);
  return error as Error & { code: string };
}

describe("embedNode (C14)", () => {
  it("restarts a node that is killed, and passes on its states and log lines", async () => {
    const [a] = await planMembers(1);
    const { lines, node, states } = await embed(a);
    const client = await node.client(PATIENTLY);
    await client.put("key", "value");
    expect(statSync(a.dataDir).mode & 0o777).to.equal(0o700);
    process.kill(nodeOf(a), "SIGKILL");
    await until("the node runs again", () => states.length === 4);
    expect((await client.get("key"))?.text()).to.equal("value");

    await Promise.all([node.close(), node.close()]);
    expect(states).to.deep.equal(["running", "restarting", "starting", "running", "closed"]);
    expect(nodesOf(a)).to.deep.equal([]);
    expect(lines.at(-1)).to.deep.include({ level: "info", message: "stopped" });
    expect(lines.at(-1)?.fields).to.include({ node: "a" });
    expect(lines.find(({ fields }) => fields["signal"] === "SIGKILL")?.level).to.equal("warn");
    for (const call of [() => client.get("key"), () => node.client(), () => node.ready()])
      expect((await failureOf(call())).code).to.equal("CLOSED");
  });

  it("serves the console with the given settings", async () => {
    const [a] = await planMembers(1);
    const { node } = await embed({ ...a, settings: { console: "read-only", consoleHosts: "proxy.test" } });
    await node.ready(PATIENTLY);
    const headers = { "content-type": "application/json", origin: "http://proxy.test" };
    const url = `http://${a.members[a.name]?.client}/console/api/session`;
    const response = await fetch(url, { method: "POST", headers, body: "{}" });
    expect(await response.json()).to.include({ state: "admitted", isReadOnly: true });
  });

  it("does not wait for the other members, and hands leadership over when it is closed", async () => {
    const all = await planMembers(3);
    const first = await embed(all[0]);
    const early = await first.node.client(PATIENTLY);
    const unready = await failureOf(first.node.ready({ timeoutMs: 200 }));
    expect(unready.code).to.equal("TIMEOUT");
    const written = early.put("key", "value");
    const copies = [first, ...(await Promise.all(all.slice(1).map(embed)))];
    await written;
    for (const { node } of copies) await node.ready(PATIENTLY);

    const lastRole = ({ lines }: typeof first) =>
      lines.findLast(({ fields }) => "role" in fields)?.fields["role"];
    const leader = await until(
      "a node leads",
      () => copies.find((copy) => lastRole(copy) === "leader") ?? null,
    );
    await leader.node.close();
    // A leader that merely exits never learns of its successor's term.
    expect(lastRole(leader)).to.equal("follower");
  });

  it("reports a removed member, whose clients go on with the others", async () => {
    const all = await planMembers(3);
    const [a, b] = await Promise.all([embed(all[0]), ...all.slice(1).map(embed)]);
    const client = await a.node.client(PATIENTLY);
    for (const copy of [a, b]) await copy?.node.ready(PATIENTLY);
    await (await b?.node.client(PATIENTLY))?.members.remove("a");
    await until("a has failed", () => a.node.state === "failed");
    expect(a.states).to.deep.equal(["running", "failed"]);
    expect(await failureOf(a.node.ready())).to.include({ code: "NODE_FAILED", exitCode: 77 });
    await client.put("key", "value");
    expect(await failureOf(embed(all[0]))).to.include({ code: "NODE_FAILED", exitCode: 77 });
  });

  it("fails with the node's reason if a restart cannot help", async () => {
    const [a] = await planMembers(1);
    writeFileSync(a.dataDir, "a file");
    const error = await failureOf(embed(a));
    expect(error).to.include({ code: "NODE_FAILED", exitCode: 2 });
    expect(error.message).to.contain("ENOTDIR");
  });

  it("client() does not connect to another service's cluster that has the same ports and member name", async () => {
    const [shop] = await planMembers(1);
    const [{ dataDir }] = await planMembers(1);
    // A second service, the blog, tries the shop's ports: first with data of its own, then with an empty directory.
    const earlier = await embed({ ...shop, dataDir });
    await earlier.node.ready(PATIENTLY);
    await earlier.node.close();
    const { node } = await embed(shop);
    await node.ready(PATIENTLY);
    for (const directory of [dataDir, `${dataDir}-new`]) {
      const blog = await embed({ ...shop, dataDir: directory });
      expect(await failureOf(blog.node.client({ timeoutMs: 2_000 })), directory).to.include({
        code: "UNAVAILABLE",
      });
      await blog.node.close();
    }
  });

  it("gives a member that has lost its disk a client of its cluster before it is replaced", async () => {
    const all = await planMembers(3);
    const [first, ...others] = await Promise.all(all.map(embed));
    await Promise.all([first, ...others].map(async (copy) => copy?.node.ready(PATIENTLY)));
    await first?.node.close();
    const { node } = await embed({ ...all[0], dataDir: `${all[0].dataDir}-new` });
    await (await node.client(PATIENTLY)).put("key", "value");
    expect(await failureOf(node.ready({ timeoutMs: 100 }))).to.include({ code: "TIMEOUT" });
  });

  it("fails if another member runs in its directory, and warns of its own name at another address", async () => {
    const [a, b] = await planMembers(3);
    await embed(a);
    const error = await failureOf(embed({ ...a, name: b?.name ?? "" }));
    expect(error).to.include({ code: "NODE_FAILED", exitCode: 2 });
    expect(error.message).to.contain("the member a runs in dataDir");
    const [elsewhere] = await planMembers(1);
    const { lines } = await embed({ ...elsewhere, dataDir: a.dataDir });
    expect(lines.map(({ message }) => message).join()).to.contain("give each a directory of its own");
  });

  it("close() resolves only once the standby worker's node is voting, which a rolling reload needs", async () => {
    const [a] = await planMembers(1);
    const [old, fresh] = [await embed(a), await embed(a)];
    await fresh.node.ready(PATIENTLY);
    expect(fresh.node.state).to.equal("standby");
    await old.node.close();
    expect((await httpGet(a.members["a"]?.client ?? "", "/voting")).ok).to.equal(true);
  });

  it("waits longer and longer for a port that is in use", async () => {
    const [a] = await planMembers(1);
    const blocker = closeWithTest(
      createServer().listen(Number(a.members["a"]?.peer.split(":")[1]), "127.0.0.1"),
    );
    const { lines, node } = await embed(a);
    expect(node.state).to.equal("restarting");
    const pauses = () => lines.flatMap(({ fields }) => fields["pauseMs"] ?? []);
    await until("the second start has failed", () => pauses().length >= 2);
    expect(pauses().slice(0, 2)).to.deep.equal([250, 500]);
    expect(await node.ready({ timeoutMs: 1 }).catch(String)).to.match(/because the node has ended .*in use/);
    blocker.close();
    await node.ready(PATIENTLY);
  });

  it("secures both addresses and its clients with one certificate", async () => {
    const pem = (name: string) =>
      fileURLToPath(new URL(`../../../../tests/certificates/${name}.pem`, import.meta.url));
    const tls = { caFile: pem("ca"), certFile: pem("server"), keyFile: pem("server-key") };
    const all = await planMembers(3);
    const copies = await Promise.all(all.map((member) => embed({ ...member, tls })));
    for (const { node } of copies) {
      await node.ready(PATIENTLY);
      await (await node.client(PATIENTLY)).put("key", "value");
    }
    const plain = await probeStatus(all[0].members["a"]?.client ?? "", PATIENTLY);
    const anonymous = await probeStatus(all[0].members["a"]?.client ?? "", {
      ...PATIENTLY,
      tls: { rejectUnauthorized: false },
    });
    expect([plain.ok, anonymous.ok]).to.deep.equal([false, false]);
  });

  it("founds a closed cluster, in which only a member's certificate is root without a user (A12, A13)", async () => {
    const all = await planMembers(3);
    const ca = await issueWith({
      name: "ca",
      hosts: [],
      extensions: [new x509.BasicConstraintsExtension(true)],
    });
    const certify = async (wanted: Wanted) => {
      const own = await issueWith({ by: ca, ...wanted });
      return { ca: ca.pem, cert: own.pem, key: keyPemOf(own.keys) };
    };
    const copies = await Promise.all(
      all.map(async (member) => {
        const pems = await certify({ name: `service-${member.name}` });
        const file = (part: keyof typeof pems): string => {
          writeFileSync(`${member.dataDir}.${part}`, pems[part]);
          return `${member.dataDir}.${part}`;
        };
        return embed({
          ...member,
          tls: { caFile: file("ca"), certFile: file("cert"), keyFile: file("key") },
        });
      }),
    );
    const clients = await Promise.all(copies.map(({ node }) => node.client(PATIENTLY)));
    for (const client of clients) expect(await client.auth.whoami()).to.equal("root");
    const [ofA, ofB] = clients as [Client, Client];
    expect(await ofA.auth.status()).to.include({ enabled: true });

    const endpoints = Object.values(all[0].members).map(({ client }) => client);
    const outcomeOf = async (wanted: Wanted, isMember = true): Promise<string> => {
      const options = { endpoints, tls: await certify(wanted), ...PATIENTLY };
      const client = closeWithTest(await connectOnly(options, () => null, { isMember }));
      return client.put("key", "value").then(
        () => "stored",
        ({ code }: { code: string }) => code,
      );
    };
    const forClients = new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.clientAuth]);
    for (const [wanted, outcome] of [
      [{ name: "another member" }, "stored"],
      [{ name: "only for clients", extensions: [forClients] }, "UNAUTHENTICATED"],
      [{ name: "another server", hosts: [{ type: "ip", value: "127.0.0.2" }] }, "UNAUTHENTICATED"],
    ] satisfies [Wanted, string][])
      expect(await outcomeOf(wanted), wanted.name).to.equal(outcome);
    expect(await outcomeOf({ name: "a program on a member's host" }, false)).to.equal("UNAUTHENTICATED");

    await ofA.auth.addUser("service-b", null);
    expect((await failureOf(ofB.put("key", "value"))).code).to.equal("PERMISSION_DENIED");
  });

  it("founds an open cluster with initialAuth or clientCertAuth off", async () => {
    const pem = (name: string) =>
      fileURLToPath(new URL(`../../../../tests/certificates/${name}.pem`, import.meta.url));
    const tls = { caFile: pem("ca"), certFile: pem("server"), keyFile: pem("server-key") };
    for (const off of [{ initialAuth: false }, { clientCertAuth: false }]) {
      const [a] = await planMembers(1);
      const { node } = await embed({ ...a, tls, settings: { ...a.settings, ...off } });
      expect(await (await node.client(PATIENTLY)).auth.status()).to.include({ enabled: false });
    }
  });

  it("refuses a misspelt or invalid option by its name, before it touches the disk", async () => {
    const [a] = await planMembers(1);
    const tls = { caFile: "ca.pem", certFile: "missing.pem", keyFile: "missing-key.pem" };
    const wrong: readonly (readonly [object, string])[] = [
      [{ datadir: "x" }, '"datadir" is unknown in the options of embedNode'],
      [{ dataDir: undefined }, "dataDir must be"],
      [{ name: "constructor" }, 'name is "constructor", but must be one of the members: a'],
      [{ members: "a=127.0.0.1:7501" }, "members must be an object"],
      [{ members: { a: "127.0.0.1:7501" } }, "members.a must be an object with peer, client"],
      [{ members: { a: { peer: "127.0.0.1:7501" } } }, "members.a.client is undefined"],
      [{ settings: { tickMS: 5 } }, '"tickMS" is unknown in settings'],
      [{ settings: { init: true } }, '"init" is unknown in settings'],
      [{ settings: { tickMs: -1 } }, 'settings.tickMs is "-1"'],
      [{ settings: { listenPeer: "0.0.0.0:7501" } }, "add settings.insecure"],
      [{ tls: { ca: "ca.pem" } }, '"ca" is unknown in tls'],
      [{ tls: { ...tls, keyFile: "-----BEGIN PRIVATE KEY-----" } }, "tls.keyFile must be the path"],
      [{ tls }, "tls.certFile is"],
      [{ logger: () => undefined }, "logger must have the methods"],
    ];
    for (const [change, said] of wrong) {
      const error = await failureOf(embedNode({ ...a, ...change }).then(closeWithTest));
      expect(error.code).to.equal("BAD_CONFIGURATION");
      expect(error.message).to.contain(said);
    }
    expect(existsSync(a.dataDir)).to.equal(false);
  });

  it("loads no part of the server into the service", async () => {
    const [a] = await planMembers(1);
    const { stdout } = await runNodeJs(
      "--eval",
      `const session = new (require("node:inspector").Session)();
      session.connect();
      session.on("Debugger.scriptParsed", ({ params }) => console.log(params.url));
      require(${JSON.stringify(ENTRY)}).embedNode(${JSON.stringify(a)})
        .then((node) => node.close()).then(() => session.post("Debugger.enable"));`,
    );
    expect(stdout).to.contain("/embed/supervisor.js");
    expect(stdout).to.not.match(/\/(?:etcd|fsm|store|node|raft)\/dist\/index\.js|classic-level|\/pino\//);
  });

  it("tells a bundle that has lost the node's files to mark raftkv as external", async () => {
    const [a] = await planMembers(1);
    const directory = dirname(a.dataDir);
    const bundle = await rolldown({ input: ENTRY, platform: "node" });
    for (const format of ["cjs", "esm"] as const) {
      const file = join(directory, format === "cjs" ? "service.cjs" : "service.mjs");
      await bundle.write({ file, format });
      const bundled = (await import(pathToFileURL(file).href)) as { embedNode: typeof embedNode };
      const error = await failureOf(bundled.embedNode(a));
      expect(error.code).to.equal("NOT_INSTALLED");
      expect(error.message).to.contain("mark raftkv as external");
    }
    await bundle.close();
  });
});
