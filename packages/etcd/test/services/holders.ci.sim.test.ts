import { pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";
import { bytes, etcdOf, failureOf, simulatedClient } from "../support/served.js";

const SUCCESS = "0: it succeeded";

/** Turns authentication on. `logIn` opens a connection for a user, and returns a function that puts a key over it. */
async function withTeams(cluster: SimulatedCluster) {
  const { Auth, KV } = etcdOf(cluster);
  const root = await cluster.connect({ user: "root", password: "p" });
  await root.auth.addRole("team");
  await root.auth.allow("team", "readwrite", { prefix: "" });
  for (const user of ["root", "reports", "shop"]) {
    await root.auth.addUser(user, "p");
    await root.auth.grant(user, user === "root" ? "root" : "team");
  }
  await root.auth.enable({ force: true });
  async function logIn(name: string) {
    const client = simulatedClient(cluster, "n1");
    const { token } = await client.call(Auth.Authenticate, { name, password: bytes("p") });
    return ({ metadata = {}, ...options }: Parameters<typeof client.call>[2] = {}) =>
      failureOf(client.call(KV.Put, { key: bytes(name) }, { ...options, metadata: { token, ...metadata } }));
  }
  return { logIn, root };
}

describe("etcd's clients as holders (F18)", () => {
  it("get the reserve of connections only if their user holds few, and lose them with their user", () =>
    simulate({ nodes: 1, settings: { maxConnections: 8 } }, async (cluster) => {
      const { logIn, root } = await withTeams(cluster);
      for (let at = 0; at < 7; at += 1) await logIn("reports");
      expect(await (await logIn("reports"))()).to.match(/^14: /);
      const put = await logIn("shop");
      await pause(10_000);
      expect(await put()).to.equal(SUCCESS);
      await root.auth.deleteUser("reports");
      await pause(1_000);
      expect(await cluster.metric("n1", "raftkv_client_connections")).to.equal(2);
    }));

  for (const when of ["before", "just after"])
    it(`keep a proxy's connection that serves another user ${when} the deletion of its first`, () =>
      simulate({ nodes: 1 }, async (cluster) => {
        const { Auth } = etcdOf(cluster);
        const { logIn, root } = await withTeams(cluster);
        const { token } = await simulatedClient(cluster, "n1").call(Auth.Authenticate, {
          name: "shop",
          password: bytes("p"),
        });
        const put = await logIn("reports");
        const putAsShop = async () => expect(await put({ metadata: { token } })).to.equal(SUCCESS);
        expect(await put()).to.equal(SUCCESS);
        if (when === "before") await putAsShop();
        await root.auth.deleteUser("reports");
        await pause(200);
        if (when === "just after") await putAsShop();
        await pause(1_000);
        expect(await cluster.metric("n1", "raftkv_client_connections")).to.equal(3);
        await putAsShop();
      }));

  it("are held to their user's connections and rate", () =>
    simulate({ nodes: 1 }, async (cluster) => {
      const { logIn, root } = await withTeams(cluster);
      await root.quotas.set({ user: "reports" }, { connections: 1, requestsPerSecond: 2 });
      const put = await logIn("reports");
      expect(await (await logIn("reports"))()).to.match(/^8: .*quota of 1 connections/);
      const answers = await Promise.all(Array.from({ length: 20 }, () => put()));
      expect(answers.filter((answer) => answer === SUCCESS).length).to.be.within(6, 7);
      expect(answers.at(-1)).to.match(/^8: .*quota of 2 requests a second/);
    }));

  it("spend no rate on calls that have passed their deadline or were canceled", () =>
    simulate({ nodes: 1 }, async (cluster) => {
      const { logIn, root } = await withTeams(cluster);
      await root.quotas.set({ user: "reports" }, { requestsPerSecond: 2 });
      const put = await logIn("reports");
      const hurried = { metadata: { "grpc-timeout": "600m" } };
      const answers = await Promise.all(Array.from({ length: 10 }, () => put(hurried)));
      expect(answers.map((answer) => answer.split(":")[0]).join("")).to.equal("0088888888");

      const cancel = new AbortController();
      const canceled = Array.from({ length: 10 }, () => put({ signal: cancel.signal }));
      await pause(50);
      cancel.abort();
      await Promise.all(canceled);
      await pause(3_000);
      expect((await root.get("reports"))?.version).to.equal(2);
    }));

  it("do not write once a leader is back, if their deadline has passed meanwhile", () =>
    simulate({ nodes: 2, settings: { requestTimeoutMs: 60_000 } }, async (cluster) => {
      const { KV } = etcdOf(cluster);
      const client = simulatedClient(cluster, "n1");
      await client.call(KV.Put, { key: bytes("first") });
      await cluster.stop("n2");
      await pause(10_000);
      const late = client.call(KV.Put, { key: bytes("late") }, { metadata: { "grpc-timeout": "100m" } });
      expect(await failureOf(late)).to.match(/^4: /);
      await cluster.start("n2");
      await client.call(KV.Put, { key: bytes("last") });
      expect((await client.call(KV.Range, { key: bytes("late") })).count).to.equal(0);
    }));

  it("have no password checked for a login that has passed its deadline or was canceled", () =>
    simulate({ nodes: 2, settings: { electionTimeoutMs: 3_000 } }, async (cluster) => {
      await withTeams(cluster);
      const { Auth } = etcdOf(cluster);
      const client = simulatedClient(cluster, "n1");
      const logIn = (password: string, options: Parameters<typeof client.call>[2] = {}) =>
        failureOf(client.call(Auth.Authenticate, { name: "shop", password: bytes(password) }, options));
      const wasWrong = () => cluster.world.lines.some(({ text }) => text.includes("password is wrong"));
      await cluster.converged();
      const heal = cluster.cut("n1", "n2");
      // This login waits for the current users at the head of the queue, so the others wait behind it.
      const first = logIn("p");
      await pause(20);
      const cancel = new AbortController();
      const canceled = logIn("wrong", { signal: cancel.signal });
      // The deadlines are spread out, so that the queue's sweep notices some of them before the connection does.
      const late = Array.from({ length: 26 }, (_, at) =>
        logIn("wrong", { metadata: { "grpc-timeout": `${10 * (at + 1)}m` } }),
      );
      for (const answer of await Promise.all(late)) expect(answer).to.match(/^4: /);
      cancel.abort();
      await canceled;
      await pause(20);
      heal();
      expect([await first, await logIn("p")]).to.deep.equal([SUCCESS, SUCCESS]);
      await pause(5_000);
      expect(wasWrong()).to.equal(false);
      await logIn("wrong");
      expect(wasWrong()).to.equal(true);
    }));
});

describe("etcd's calls that leave something out", () => {
  it("get a lease of 60 seconds in place of lease 0, so that no holder or leader stays for ever", () =>
    simulate({ nodes: 1 }, async (cluster) => {
      const { Election, KV, Lease, Lock } = etcdOf(cluster);
      const client = simulatedClient(cluster, "n1");
      const { ID } = await client.call(Lease.LeaseGrant, { TTL: 5 });
      const { leader } = await client.call(Election.Campaign, { name: bytes("z/a"), lease: ID });
      await client.call(Election.Proclaim, { leader: { ...leader, lease: 0 }, value: bytes("new") });
      await client.call(Election.Campaign, { name: bytes("z/b") });
      await client.call(Lock.Lock, { name: bytes("z/c") });
      const count = async () =>
        (await client.call(KV.Range, { key: bytes("z/"), range_end: bytes("z0") })).count;
      await pause(55_000);
      expect(await count()).to.equal(3);
      await pause(10_000);
      expect(await count()).to.equal(0);
    }));

  it("learn without a login that authentication is on", () =>
    simulate({ nodes: 1 }, async (cluster) => {
      const { root } = await withTeams(cluster);
      const status = await simulatedClient(cluster, "n1").call(etcdOf(cluster).Auth.AuthStatus, {});
      expect(status).to.include({ enabled: true, authRevision: (await root.auth.status()).authRevision });
    }));
});
