import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { connect, createServer } from "node:net";
import type { AddressInfo, Socket } from "node:net";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect } from "chai";
import { PATIENT, closeWithTest, httpGet, until } from "@raftkv/kit";
import { planCluster } from "@raftkv/kit/cluster";
import type { LocalNodes, LocalNodesOptions } from "@raftkv/kit/cluster";
import { freePorts } from "@raftkv/node";
import { COMMANDS } from "../../dist/commands.js";
import { requestAlong } from "../../dist/connect/route.js";
import { Program, RAFTKV } from "../long-running/running.js";
import { PATIENTLY, raftkv } from "../support/captured.js";

const pem = (name: string): string =>
  fileURLToPath(new URL(`../../../../tests/certificates/${name}.pem`, import.meta.url));
const CLIENT_TLS = { RAFTKV_CACERT: pem("ca"), RAFTKV_CERT: pem("client"), RAFTKV_KEY: pem("client-key") };
const TLS = {
  ca: readFileSync(pem("ca")),
  cert: readFileSync(pem("client")),
  key: readFileSync(pem("client-key")),
};
const NODE_TLS = {
  certFile: pem("server"),
  keyFile: pem("server-key"),
  clientCertAuth: true,
  trustedCaFile: pem("ca"),
  peerCertFile: pem("server"),
  peerKeyFile: pem("server-key"),
  peerTrustedCaFile: pem("ca"),
};
/** These commands and groups work on files or on local processes, and take no address. */
const LOCAL =
  /^(cluster|node|setup|wal|backup|snapshot (inspect|restore)|auth reset-root|admin force-new-cluster)\b/;

/** Listens on a port of its own, and hands each connection to `serve`. */
async function listener(serve: (socket: Socket) => void): Promise<number> {
  const sockets: Socket[] = [];
  const server = createServer((socket) => {
    sockets.push(socket.on("error", () => socket.destroy()));
    serve(socket);
  });
  closeWithTest({ close: () => void server.close() });
  closeWithTest({ close: () => sockets.forEach((socket) => socket.destroy()) });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return (server.address() as AddressInfo).port;
}

/** Returns an address that forwards each connection to the next of the named nodes. */
async function forwardTo(cluster: LocalNodes, ...names: string[]): Promise<string> {
  let turn = 0;
  const port = await listener((near) => {
    const far = connect(cluster.option(names[turn++ % names.length] ?? "").listenClient);
    near.on("close", () => far.destroy()).pipe(far);
    far.on("error", () => near.destroy()).pipe(near);
  });
  return `127.0.0.1:${port}`;
}

/** Starts members that advertise `ports` but listen elsewhere, so clients reach them only through a forwarder. */
async function hidden(ports: readonly number[], options: LocalNodesOptions = {}) {
  const cluster = await planCluster(options);
  for (const [at, name] of cluster.names.entries())
    cluster.change(name, { advertiseClient: { host: "127.0.0.1", port: ports[at % ports.length] ?? 0 } });
  const { name: leader } = await cluster.start();
  const [follower = "", other = ""] = cluster.names.filter((name) => name !== leader);
  return { cluster, leader, follower, other };
}

/** Runs a command line. Any text after " < " is its standard input. */
async function run(line: string, env: Record<string, string>, cwd = "/") {
  const [words = "", input = ""] = line.split(" < ");
  const { code, err, out } = await raftkv([...words.split(" "), PATIENTLY], {
    env,
    cwd,
    input: Buffer.from(input),
  });
  return { code, err, out: out.toString() };
}

/** Lists every command and subcommand, as the help shows them. */
async function allCommands(): Promise<string[]> {
  const all: string[] = [];
  for (const [name, { isGroup }] of Object.entries(COMMANDS)) {
    const help = isGroup ? (await raftkv([name, "--help"])).out.toString() : "";
    const listed = /^Commands:\n([^]*?)\n\n/m.exec(help)?.[1]?.match(/(?<=^ {2}raftkv )\S+ \S+/gm);
    expect(listed !== undefined && listed !== null, `the help of ${name} lists commands`).to.equal(isGroup);
    all.push(...(listed ?? [name]));
  }
  return all;
}

describe("the commands through one address of a follower, when no advertised address can be reached (C13)", () => {
  it("every command that takes an endpoint works, with TLS and users", async () => {
    const { cluster, follower, other } = await hidden(await freePorts(3), { settings: NODE_TLS });
    const cwd = cluster.dir;
    writeFileSync(join(cwd, "password"), "a password");
    const env: Record<string, string> = {
      ...CLIENT_TLS,
      RAFTKV_ENDPOINTS: await forwardTo(cluster, follower),
    };
    // The lines that were run. The test ends by checking that they cover every command.
    const done: string[] = [];
    const must = async (line: string, printed = /^/): Promise<string> => {
      const { code, err, out } = await run(line, env, cwd);
      expect(code, `${line}: ${err}`).to.equal(0);
      expect(out + err, line).to.match(printed);
      done.push(line);
      return out;
    };
    const runUntilPrinted = async (line: string, printed: RegExp): Promise<void> => {
      const program = new Program([...RAFTKV, ...line.split(" ")], env);
      await program.printed(printed);
      await program.close();
      done.push(line);
    };
    const [servePort, ...peerPorts] = await freePorts(3);

    await must("user add root --new-password-file password");
    await must("user grant root root");
    // A relayed request must never be authorized by the certificate of the member that relays it.
    await raftkv(["user", "add", "raftkv test server", "--new-password-file", "password"], { env, cwd });
    expect(await raftkv(["user", "grant", "raftkv test server", "root"], { env })).to.include({ code: 0 });
    await must("auth enable");
    await cluster.settled();
    const route = { address: env["RAFTKV_ENDPOINTS"] ?? "", member: other };
    const stranger = await requestAlong(route, TLS, {
      path: "/v1/snapshot",
      signal: new AbortController().signal,
    });
    expect(stranger.resume().statusCode).to.equal(401);
    Object.assign(env, { RAFTKV_USER: "root", RAFTKV_PASSWORD_FILE: join(cwd, "password") });

    await must("health", /(n\d .* yes +yes [^]*){3}was asked through/);
    await must("status", /(n\d .* (leader|follower) .* [0-9a-f]{16}\n){3}/);
    expect(await must("top --once --interval 100ms")).not.to.match(/unreachable|down/);
    await must("admin checkpoint", /(n\d +\S+ +\d+ +\d+\n){3}/);
    await must("admin hash", /(n\d .* [0-9a-f]{16,}\n){3}/);
    await must("stream create s --keep 1h", /history/);
    const lease = (await must("lease grant 10m")).trim();
    await runUntilPrinted(`lease keep-alive ${lease}`, /\S/);
    for (const line of [
      ["auth status", "auth whoami", "routes list", "member list", "snapshot save backup"],
      ["kv put k 1", "kv get k", "kv incr k", "kv range", 'kv txn < {"then":[{"op":"get","key":"k"}]}'],
      [`lease ttl ${lease}`, "lease list", `lease revoke ${lease}`],
      ["stream append s < a\nb\n", "stream read s", "stream list", "stream info s", "stream trim s 1"],
      ["stream fence s token", "stream delete s"],
      [
        "queue add q 1",
        "queue list",
        "queue show q",
        "queue retry q --all",
        "queue purge q --all --yes",
        "queue unpurge q 2",
      ],
      ["queue add q 1 --id j --delay 1h", "queue status q", "queue jobs q", "queue get q j"],
      ["queue pause q", "queue promote q j", "queue remove q j", "queue resume q"],
      ["role add r", "role allow r read k", "role show r", "role list", "role deny r k"],
      ["user add u --new-password-file password", "user passwd u --new-password-file password"],
      ["user grant u r", "user show u", "user list", "user revoke u r", "user delete u", "role delete r"],
      ["admin history", "admin history 1h", "admin leases", "admin resume-expiry"],
    ].flat())
      await must(line);
    expect((await run("queue unschedule q none", env, cwd)).err).to.contain("SCHEDULE_NOT_FOUND");
    done.push("queue unschedule");
    await runUntilPrinted("kv watch k --from-revision 1", /k/);
    await runUntilPrinted(`stream serve --listen 127.0.0.1:${servePort}`, /http:/);
    await runUntilPrinted("elect e me", /me|lead|elected/);
    await runUntilPrinted("lock l -- echo held", /held/);
    const exported = await must("export k");
    await must("kv del k");
    await must(`import < ${exported}`);
    await must("kv del k");
    await must("kv undelete k", /reverted 1 key/);
    const [revision] = /\d+/.exec(await must("kv put k 3")) ?? [];
    await must(`kv undo ${revision}`, /reverted 1 key/);
    await must(`kv revert k --from-revision ${revision}`, /1 needed no change/);
    await must("kv history k", /REVISION/);
    await must("kv usage");
    await must("admin compact 2");

    await must(`leader transfer --to ${other}`);
    await must(`member add n4 --learner --peer 127.0.0.1:${peerPorts[0]}`);
    await must(`member update n4 --peer 127.0.0.1:${peerPorts[1]}`);
    await must("member remove n4");
    const { advertisePeer } = await cluster.prepareToJoin("n5", PATIENT);
    await must(`member add n5 --learner --peer 127.0.0.1:${advertisePeer.port}`);
    await cluster.start("n5");
    await until("n5 is promoted", async () => (await run("member promote n5", env)).code === 0);
    await must("member promote n5");
    await cluster.kill("n5");
    await until("n5 is replaced", async () => (await run("member replace n5", env)).code === 0);
    done.push("member replace");
    await must("auth disable");

    const isCovered = (name: string): boolean =>
      LOCAL.test(name) || done.some((line) => `${line} `.startsWith(`${name} `));
    expect(
      (await allCommands()).filter((name) => !isCovered(name)),
      "commands left out",
    ).to.deep.equal([]);
  });

  it("whoami knows the user of a certificate as soon as it is added, which `auth enable --create-root` needs", async () => {
    const { cluster, follower } = await hidden(await freePorts(3), { settings: NODE_TLS });
    const { auth } = await cluster.connect({ endpoints: [await forwardTo(cluster, follower)], tls: TLS });
    for (let round = 0; round < 5; round += 1) {
      await auth.addUser("raftkv test client", null);
      expect(await auth.whoami()).to.equal("raftkv test client");
      await auth.deleteUser("raftkv test client");
      expect(await auth.whoami()).to.equal(null);
    }
  });

  it("health fails for a member that is down, and for members without a majority", async () => {
    const { cluster, follower, leader, other } = await hidden(await freePorts(3));
    const env = { RAFTKV_ENDPOINTS: await forwardTo(cluster, follower) };
    await cluster.kill(other);
    const oneDown = await run("health", env);
    expect(oneDown.code).to.equal(1);
    expect(oneDown.err).to.include(`not ready: ${other} (`);
    expect(oneDown.out).to.include(`does not reach ${other}`);
    await cluster.kill(leader);
    expect((await run("health", env)).err).to.include("not ready: n1, n2, n3");
  });

  it("commands reach members whose addresses hang, through a round-robin load balancer", async () => {
    const { cluster } = await hidden([await listener(() => undefined)]);
    const env = { RAFTKV_ENDPOINTS: await forwardTo(cluster, "n1", "n2", "n3") };
    const checkpoints = async (name: string) =>
      /^raftkv_checkpoint_duration_seconds_count\S* (\d+)/m.exec(
        (await httpGet(cluster.endpoint(name), "/metrics")).body,
      )?.[1];
    for (const line of ["health", "admin resume-expiry"])
      expect((await run(line, env)).code, line).to.equal(0);
    const before = await Promise.all(cluster.names.map(checkpoints));
    await run("kv put k v", env);
    await cluster.settled();
    expect((await run("admin checkpoint", env)).code).to.equal(0);
    const after = await Promise.all(cluster.names.map(checkpoints));
    expect(after.map(Number)).to.deep.equal(before.map((count) => Number(count) + 1));
  });

  it("health distinguishes the members when all advertise the same address", async () => {
    const target = { host: "127.0.0.1", port: 0 };
    const port = await listener((near) =>
      near.pipe(connect(target).on("error", () => near.destroy())).pipe(near),
    );
    const { cluster, follower, other } = await hidden([port]);
    target.port = cluster.option(follower).listenClient.port;
    const env = { RAFTKV_ENDPOINTS: `127.0.0.1:${port}` };
    expect((await run("health", env)).out).to.match(/n1 .* yes +yes[^]*n2 .* yes +yes[^]*n3 .* yes +yes/);
    await cluster.kill(other);
    expect((await run("health", env)).err).to.include(`not ready: ${other} (`);
  });

  it("commands work when the one address is a witness's", async () => {
    const { cluster } = await hidden(await freePorts(3), { witnesses: 1 });
    const env = { RAFTKV_ENDPOINTS: await forwardTo(cluster, "n3") };
    for (const line of [
      "kv put k v",
      "health",
      "admin history",
      "admin hash",
      "admin resume-expiry",
      "snapshot save backup",
    ]) {
      const { code, err } = await run(line, env, cluster.dir);
      expect(code, `${line}: ${err}`).to.equal(0);
    }
  });
});
