import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Random, byTier, forwarder, pemFile, seed, until } from "@raftkv/kit";
import { planCluster, startCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { freePorts } from "@raftkv/node";
import { expect } from "chai";
import { requireOneProcess } from "../../dist/connect/one-process.js";
import { askReached, reachedIn } from "../../dist/connect/own-answer.js";
import { PATIENTLY, raftkv } from "../support/captured.js";

const [cert, key, ca] = [pemFile("server"), pemFile("server-key"), pemFile("ca")];
const NODE_TLS = {
  certFile: cert,
  keyFile: key,
  peerCertFile: cert,
  peerKeyFile: key,
  peerTrustedCaFile: ca,
};

async function run(command: string, endpoints: readonly string[], env: Record<string, string> = {}) {
  const { code, err, out } = await raftkv([command, "--json", "--endpoints", endpoints.join(), PATIENTLY], {
    env,
  });
  const rows = JSON.parse(String(out) || "[]") as { name: string | null }[];
  return { code, err, names: rows.map(({ name }) => name), output: `${String(out)}${err}` };
}

/** Turns authentication on, and returns the login of a user without any role. */
async function plainUser(cluster: LocalNodes, options: object = {}): Promise<Record<string, string>> {
  const { auth } = await cluster.connect(options);
  for (const user of ["root", "ann"]) await auth.addUser(user, "a password");
  await auth.grant("root", "root");
  await auth.enable();
  await cluster.settled();
  writeFileSync(join(cluster.dir, "password"), "a password");
  return { RAFTKV_USER: "ann", RAFTKV_PASSWORD_FILE: join(cluster.dir, "password") };
}

describe("health and status of a sound cluster (C30)", () => {
  it("pass every time through a load balancer, a forwarded port and a relay, with TLS and a login", async () => {
    const cluster = await planCluster({ settings: { ...NODE_TLS, statusAccess: "login", passwordCost: 1 } });
    const random = new Random(seed());
    const balancer = await forwarder(() => random.pick(cluster.endpoints));
    const [deadPort = 0] = await freePorts(1);
    // n1 is reached through the balancer or a relay, n2 only through a relay, and n3 directly.
    cluster.change("n1", { advertiseClient: { host: "127.0.0.1", port: deadPort } });
    cluster.change("n2", { advertiseClient: { host: "localhost", port: deadPort } });
    await cluster.start();
    const env = { ...(await plainUser(cluster, { tls: { ca: readFileSync(ca) } })), RAFTKV_CACERT: ca };
    await until("health passes", async () => (await run("health", [balancer], env)).code === 0);
    for (const endpoint of [balancer, await forwarder(() => cluster.endpoint("n1"))])
      for (let count = 0; count < byTier(2, 25); count += 1)
        for (const command of ["health", "status"]) {
          const { code, names, output } = await run(command, [endpoint], env);
          expect([code, names], output).to.deep.equal([0, cluster.names]);
        }
  });

  it("show each member once if all advertise the load balancer", async () => {
    const cluster = await planCluster();
    const random = new Random(seed());
    const balancer = await forwarder(() => random.pick(cluster.endpoints));
    const advertiseClient = { host: "127.0.0.1", port: Number(balancer.split(":")[1]) };
    for (const name of cluster.names) cluster.change(name, { advertiseClient });
    await cluster.start();
    for (let count = 0; count < 10; count += 1)
      expect((await run("status", [balancer])).names).to.deep.equal(cluster.names);
  });

  for (const command of ["health", "status"])
    it(`${command} takes no member for two that has two addresses, and restarts between their answers`, async () => {
      const cluster = await startCluster({ nodes: 1 });
      const own = cluster.endpoint("n1");
      expect(await run(command, [own, await forwarder(() => own)])).to.include({ code: 0 });
      // The first address is asked by name with its second connection, so it has answered by its third.
      const connections = { first: 0, second: 0 };
      let restart: Promise<unknown> | null = null;
      const first = await forwarder(() => ((connections.first += 1), own));
      const second = await forwarder(async () => {
        connections.second += 1;
        await (restart ??= until("the first has answered", () => connections.first >= 2).then(() =>
          cluster.restart(),
        ));
        return own;
      });
      const { code, output } = await run(command, [first, second]);
      expect(code, output).to.equal(0);
    });
});

describe("a node of another cluster that has a member's name (C30, R41)", () => {
  it("neither answers for that member, nor counts as its second process", async () => {
    const rowOfNewCluster = async () => {
      const cluster = await startCluster({ nodes: 1 });
      const [endpoint, status] = [cluster.endpoint("n1"), await cluster.settled()];
      return { name: "n1", endpoint, route: { address: endpoint }, reachable: true, reason: null, status };
    };
    const [own, foreign] = [await rowOfNewCluster(), await rowOfNewCluster()];
    const question = { timeoutMs: 60_000 };
    // The route has led to the member, and leads to the other cluster now, as a shared load balancer may.
    const [answer] = await askReached({ ...own, route: foreign.route }, question);
    expect(reachedIn(answer).node?.clusterId).to.equal(own.status.clusterId);
    await requireOneProcess([own, foreign], question);
  });
});

describe("two processes of one member (R41)", () => {
  it("make health and status fail, and health also for a user who may not read the status", async () => {
    const cluster = await startCluster({ nodes: 1, settings: { passwordCost: 1, authWithoutPeerTls: true } });
    const env = await plainUser(cluster);
    await cluster.stop("n1");
    const twin = await planCluster({ nodes: 1, settings: { passwordCost: 1, authWithoutPeerTls: true } });
    cpSync(cluster.dataDir("n1"), twin.dataDir("n1"), { recursive: true });
    const endpoints = [cluster.endpoint("n1"), twin.endpoint("n1")];
    for (const [statusAccess, commands] of [
      ["login", ["health", "status"]],
      ["root", ["health"]],
    ] as const) {
      for (const one of [cluster, twin]) {
        one.change("n1", { statusAccess });
        await one.restart();
      }
      for (const command of commands) {
        const { code, err } = await run(command, endpoints, env);
        expect(code, err).to.equal(1);
        expect(err).to.include("two processes answer for n1").and.include("DUPLICATE_MEMBER");
      }
    }
    const alone = await run("health", endpoints.slice(1), env);
    expect([alone.code, alone.err.includes("may not read the status")]).to.deep.equal([0, true]);
  });
});
