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
import { requestAlong } from "@raftkv/launcher";
import { COMMANDS } from "../../dist/commands.js";
import { raftkv } from "../support/captured.js";
import { Tour, run } from "../support/command-tour.js";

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
const LOCAL_COMMAND =
  /^(chaos|cluster|node|recover|setup|wal|backup|snapshot (inspect|restore)|auth reset-root)\b/;

/** Listens on a port of its own, and hands each connection to `serve`. */
async function listen(serve: (socket: Socket) => void): Promise<number> {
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
  const port = await listen((near) => {
    const far = connect(cluster.option(names[turn++ % names.length] ?? "").listenClient);
    near.on("close", () => far.destroy()).pipe(far);
    far.on("error", () => near.destroy()).pipe(near);
  });
  return `127.0.0.1:${port}`;
}

/** Starts members that advertise `ports` but listen elsewhere, so clients reach them only through a forwarder. */
async function startHidden(ports: readonly number[], options: LocalNodesOptions = {}) {
  const cluster = await planCluster(options);
  for (const [at, name] of cluster.names.entries())
    cluster.change(name, { advertiseClient: { host: "127.0.0.1", port: ports[at % ports.length] ?? 0 } });
  const { name: leader } = await cluster.start();
  const [follower = "", other = ""] = cluster.names.filter((name) => name !== leader);
  return { cluster, leader, follower, other };
}

/** Lists every command and subcommand, as the help shows them. */
async function allCommands(): Promise<string[]> {
  const all: string[] = [];
  for (const [name, { isGroup }] of Object.entries(COMMANDS)) {
    if (!isGroup) {
      all.push(name);
      continue;
    }
    const help = (await raftkv([name, "--help"])).out.toString();
    const section = /^Commands:\n([^]*?)\n\n/m.exec(help)?.[1] ?? "";
    const subcommands = section.match(/(?<=^ {2}raftkv )\S+ \S+/gm) ?? [];
    expect(subcommands, `the help of ${name} lists commands`).not.to.deep.equal([]);
    all.push(...subcommands);
  }
  return all;
}

// These are the stages of the first test. A Tour runs command lines, and remembers which commands it has run.

async function inspectCluster(tour: Tour): Promise<void> {
  // A node gives its probe's read only a second, which a busy machine can miss.
  const health = await until("every node is ready", async () => {
    const { code, err, out } = await tour.attempt("health");
    if (code !== 0) throw new Error(out + err);
    return out + err;
  });
  expect(health).to.match(/(n\d .* yes +yes [^]*){3}was asked through/);
  await tour.must("status", /(n\d .* (leader|follower) .* [0-9a-f]{16}\n){3}/);
  expect(await tour.must("top --once --interval 100ms")).not.to.match(/unreachable|down/);
  await tour.must("admin checkpoint", /(n\d +\S+ +\d+ +\d+\n){3}/);
  await tour.must("admin hash", /(n\d .* [0-9a-f]{16,}\n){3}/);
}

async function useKeysLeasesAndStreams(tour: Tour): Promise<void> {
  await tour.must("stream create s --keep 1h", /history/);
  const lease = (await tour.must("lease grant 10m")).trim();
  await tour.runUntilPrinted(`lease keep-alive ${lease}`, /\S/);
  await tour.mustEach("auth status", "auth whoami", "routes list", "member list", "snapshot save backup");
  await tour.mustEach("kv put k 1", "kv get k", "kv incr k", "kv range", "kv ls");
  await tour.must('kv txn < {"then":[{"op":"get","key":"k"}]}');
  await tour.mustEach(`lease ttl ${lease}`, "lease list", `lease revoke ${lease}`);
  await tour.mustEach("stream append s < a\nb\n", "stream read s", "stream list", "stream info s");
  await tour.mustEach("stream trim s 1", "stream fence s token", "stream delete s");
}

async function useQueues(tour: Tour): Promise<void> {
  await tour.mustEach("queue add q 1", "queue list", "queue show q", "queue retry q --all");
  await tour.mustEach("queue purge q --all --yes", "queue unpurge q 2");
  await tour.mustEach("queue add q 1 --id j --delay 1h", "queue status q", "queue jobs q", "queue get q j");
  await tour.mustEach("queue pause q", "queue promote q j", "queue remove q j", "queue resume q");
  expect((await tour.attempt("queue unschedule q none")).err).to.contain("SCHEDULE_NOT_FOUND");
  await tour.must("queue keys q");
  expect((await tour.attempt("queue skip q none")).err).to.contain("JOB_NOT_FOUND");
}

async function administer(tour: Tour): Promise<void> {
  await tour.mustEach("role add r", "role allow r read k", "role show r", "role list", "role deny r k");
  await tour.must("user add u --new-password-file password");
  await tour.must("user passwd u --new-password-file password");
  await tour.mustEach("user grant u r", "user show u", "user list", "user revoke u r");
  await tour.must("quota set user u --leases 5", /leases +5/);
  await tour.mustEach("quota list", "quota remove user u");
  await tour.mustEach("user delete u", "role delete r");
  await tour.mustEach("admin history", "admin history 1h", "admin leases", "admin resume-expiry");
}

async function runLongCommands(tour: Tour): Promise<void> {
  const [port] = await freePorts(1);
  await tour.runUntilPrinted("kv watch k --from-revision 1", /k/);
  await tour.runUntilPrinted(`stream serve --listen 127.0.0.1:${port}`, /http:/);
  await tour.runUntilPrinted("elect e me", /me|lead|elected/);
  await tour.runUntilPrinted("lock l -- echo held", /held/);
  await tour.runUntilPrinted("register services/a here -- echo registered", /registered/);
  await tour.must("config apply - --format env --into shop/ < SHADE=red\n", /1 added/);
  await tour.must("config show shop/", /SHADE=red/);
  await tour.runUntilPrinted("config watch shop/ -- printenv SHADE", /red/);
  await tour.runUntilPrinted("config run shop/ -- printenv SHADE", /red/);
  await tour.runUntilPrinted("config status shop/ --lock locks/shop --json", /no copy/);
}

async function bringKeyBack(tour: Tour): Promise<void> {
  const exported = await tour.must("export k");
  await tour.mustEach("kv del k", `import < ${exported}`, "kv del k");
  await tour.must("kv undelete k", /reverted 1 key/);
  await tour.must("bench --time 200ms", /^PASSED/m);
  const [revision] = /\d+/.exec(await tour.must("kv put k 3")) ?? [];
  await tour.must(`kv undo ${revision}`, /reverted 1 key/);
  await tour.must(`kv revert k --from-revision ${revision}`, /1 needed no change/);
  await tour.must("kv history k", /REVISION/);
  await tour.mustEach("kv usage", "admin compact 2");
}

async function changeMembers(tour: Tour, cluster: LocalNodes): Promise<void> {
  const [firstPort, secondPort] = await freePorts(2);
  await tour.must(`member add n4 --learner --peer 127.0.0.1:${firstPort}`);
  await tour.must(`member update n4 --peer 127.0.0.1:${secondPort}`);
  await tour.must("member remove n4");
  const { advertisePeer } = await cluster.prepareToJoin("n5", PATIENT);
  await tour.must(`member add n5 --learner --peer 127.0.0.1:${advertisePeer.port}`);
  await cluster.start("n5");
  await until("n5 is promoted", async () => (await tour.attempt("member promote n5")).code === 0);
  await tour.must("member promote n5");
  await cluster.kill("n5");
  await until("n5 is replaced", async () => (await tour.attempt("member replace n5")).code === 0);
}

describe("the commands through one address of a follower, when no advertised address can be reached (C13)", () => {
  it("every command that takes an endpoint works, with TLS and users", async () => {
    const { cluster, follower, other } = await startHidden(await freePorts(3), { settings: NODE_TLS });
    const cwd = cluster.dir;
    writeFileSync(join(cwd, "password"), "a password");
    const address = await forwardTo(cluster, follower);
    const env: Record<string, string> = { ...CLIENT_TLS, RAFTKV_ENDPOINTS: address };
    const tour = new Tour(env, cwd);
    await tour.mustEach("user add root --new-password-file password", "user grant root root");

    // A relayed request must never be authorized by the certificate of the member that relays it.
    const nodesUser = "raftkv test server";
    await raftkv(["user", "add", nodesUser, "--new-password-file", "password"], { env, cwd });
    expect(await raftkv(["user", "grant", nodesUser, "root"], { env })).to.include({ code: 0 });
    await tour.must("auth enable");
    await cluster.settled();
    const request = { path: "/v1/snapshot", signal: new AbortController().signal };
    const relayed = await requestAlong({ address, member: other }, TLS, request);
    expect(relayed.resume().statusCode).to.equal(401);

    // The tour goes on as root, since it shares `env`.
    Object.assign(env, { RAFTKV_USER: "root", RAFTKV_PASSWORD_FILE: join(cwd, "password") });
    await inspectCluster(tour);
    await useKeysLeasesAndStreams(tour);
    await useQueues(tour);
    await administer(tour);
    await runLongCommands(tour);
    await bringKeyBack(tour);
    await tour.must(`leader transfer --to ${other}`);
    await changeMembers(tour, cluster);
    await tour.must("auth disable");

    const leftOut = (await allCommands()).filter((name) => !LOCAL_COMMAND.test(name) && !tour.hasRun(name));
    expect(leftOut, "commands left out").to.deep.equal([]);
  });

  it("whoami knows the user of a certificate as soon as it is added, which `auth enable --create-root` needs", async () => {
    const { cluster, follower } = await startHidden(await freePorts(3), { settings: NODE_TLS });
    const { auth } = await cluster.connect({ endpoints: [await forwardTo(cluster, follower)], tls: TLS });
    for (let round = 0; round < 5; round += 1) {
      await auth.addUser("raftkv test client", null);
      expect(await auth.whoami()).to.equal("raftkv test client");
      await auth.deleteUser("raftkv test client");
      expect(await auth.whoami()).to.equal(null);
    }
  });

  it("health fails for a member that is down, and for members without a majority", async () => {
    const { cluster, follower, leader, other } = await startHidden(await freePorts(3));
    const env = { RAFTKV_ENDPOINTS: await forwardTo(cluster, follower) };
    // A member that has never passed would fail too, for as long as the leader takes the killed one for alive.
    await until("health passes", async () => (await run("health", env)).code === 0);
    await cluster.kill(other);
    const oneDown = await run("health", env);
    expect(oneDown.code).to.equal(1);
    expect(oneDown.err).to.include(`not ready: ${other} (`);
    expect(oneDown.out).to.include(`does not reach ${other}`);
    await cluster.kill(leader);
    expect((await run("health", env)).err).to.include("not ready: n1, n2, n3");
  });

  it("commands reach members whose addresses hang, through a round-robin load balancer", async () => {
    const silentPort = await listen(() => undefined);
    const { cluster } = await startHidden([silentPort]);
    const env = { RAFTKV_ENDPOINTS: await forwardTo(cluster, "n1", "n2", "n3") };
    const checkpointCount = async (name: string): Promise<number> => {
      const { body } = await httpGet(cluster.endpoint(name), "/metrics");
      return Number(/^raftkv_checkpoint_duration_seconds_count\S* (\d+)/m.exec(body)?.[1]);
    };
    for (const line of ["health", "admin resume-expiry"])
      expect((await run(line, env)).code, line).to.equal(0);
    const before = await Promise.all(cluster.names.map(checkpointCount));
    await run("kv put k v", env);
    await cluster.settled();
    expect((await run("admin checkpoint", env)).code).to.equal(0);
    const after = await Promise.all(cluster.names.map(checkpointCount));
    expect(after).to.deep.equal(before.map((count) => count + 1));
  });

  it("health distinguishes the members when all advertise the same address", async () => {
    // The nodes need the shared port before they start, so its target is filled in afterwards.
    const target = { host: "127.0.0.1", port: 0 };
    const port = await listen((near) =>
      near.pipe(connect(target).on("error", () => near.destroy())).pipe(near),
    );
    const { cluster, follower, other } = await startHidden([port]);
    target.port = cluster.option(follower).listenClient.port;
    const env = { RAFTKV_ENDPOINTS: `127.0.0.1:${port}` };
    expect((await run("health", env)).out).to.match(/n1 .* yes +yes[^]*n2 .* yes +yes[^]*n3 .* yes +yes/);
    await cluster.kill(other);
    expect((await run("health", env)).err).to.include(`not ready: ${other} (`);
  });

  it("commands work when the one address is a witness's", async () => {
    const { cluster } = await startHidden(await freePorts(3), { witnesses: 1 });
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
