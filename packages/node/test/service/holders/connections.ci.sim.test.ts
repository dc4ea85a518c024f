import type { Client, ConnectOptions } from "@raftkv/client";
import { codeOf, failure, until } from "@raftkv/kit";
import { pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";
import { addTeams, as, headersOf, heldBy } from "../../support/teams.js";

const LIMIT = 12;
const SMALL = { nodes: 1, settings: { maxConnections: LIMIT, handshakeTimeoutMs: 2_000 } };
const OPEN = "raftkv_client_connections";

/** Connects until the node refuses. */
async function leak(cluster: SimulatedCluster, options: Partial<ConnectOptions>): Promise<Client[]> {
  const clients: Client[] = [];
  while (clients.length < 3 * LIMIT) {
    const client = await cluster.connect({ ...options, timeoutMs: 300 }).catch(() => null);
    if (client === null) break;
    clients.push(client);
  }
  return clients;
}

describe("the reserve of connections (F18, F21)", () => {
  it("lets in root and a user who holds little, for good, but not the one who has leaked", () =>
    simulate(SMALL, async (cluster) => {
      await (await addTeams(cluster)).close();
      expect(await leak(cluster, as("reports"))).to.have.length(LIMIT);
      for (const user of ["shop", "root"]) await (await cluster.connect(as(user))).put("k", user);
      expect((await cluster.request("n1", "PUT /kv/k", headersOf("shop"), "v")).status).to.be.below(300);
      expect((await cluster.request("n1", "PUT /kv/k", headersOf("reports"), "v")).status).to.equal(503);
      await pause(3_000);
      expect(await heldBy(cluster, "shop")).to.include({ connections: 1 });
      expect(await cluster.metric("n1", OPEN)).to.equal(LIMIT + 2);
    }));

  it("goes by the client's name without users", () =>
    simulate(SMALL, async (cluster) => {
      expect(await leak(cluster, { clientName: "reports" })).to.have.length(LIMIT);
      expect(await leak(cluster, { clientName: "shop" })).to.have.length(3);
    }));

  it("lets a command in without users, when a leak of many processes has filled the reserve", () =>
    simulate(SMALL, async (cluster) => {
      let processes = 0;
      while ((await leak(cluster, { clientName: `worker-${processes}` })).length > 0) processes += 1;
      await (await cluster.connect({ clientName: "raftkv-cli ann@laptop" })).put("k", "v");
      expect(processes).to.be.above(1);
    }));

  it("lets root's command in when root's own program has leaked", () =>
    simulate(SMALL, async (cluster) => {
      await (await addTeams(cluster)).close();
      expect(await leak(cluster, as("root"))).to.have.length(LIMIT + 3);
      await (await cluster.connect({ ...as("root"), clientName: "command" })).auth.deleteUser("reports");
    }));

  it("is not used up by clients that do not log in @long", () =>
    simulate(SMALL, async (cluster) => {
      await (await addTeams(cluster)).close();
      await leak(cluster, as("reports"));
      const strangers = await Promise.all(
        Array.from({ length: 100 }, () => cluster.connect({ clientName: "stranger" }).catch(() => null)),
      );
      expect(await cluster.metric("n1", OPEN)).to.equal(LIMIT);
      expect(await cluster.metric("n1", "raftkv_connections_waiting")).to.be.within(1, 64);
      await (await cluster.connect(as("shop"))).put("k", "v");
      await Promise.all(strangers.map(async (client) => client?.close()));
    }));

  it("lets a client through a full member's relay @long", () =>
    simulate({ ...SMALL, nodes: 3 }, async (cluster) => {
      await (await addTeams(cluster)).close();
      const { name: leader } = await cluster.leader();
      const endpoints = [cluster.endpoint(cluster.others(leader)[0] ?? "")];
      cluster.cut("driver", leader);
      const shop = { ...as("shop"), endpoints, timeoutMs: 10_000 };
      for (let at = 0; at < LIMIT; at += 1)
        await cluster.connect({ ...as("reports"), endpoints }).catch(() => null);
      const client = await cluster.connect(shop);
      for (let at = 0; at < 10; at += 1) await Promise.all([client.put("k", "v"), pause(500)]);
    }));
});

describe("deleting a user", () => {
  it("closes its connections on every member, and its clients cannot take their places back @long", () =>
    simulate({ ...SMALL, nodes: 3 }, async (cluster) => {
      const root = await addTeams(cluster);
      for (let at = 0; at < LIMIT; at += 1) await cluster.connect(as("reports"));
      const held = () => Promise.all(cluster.names.map((name) => heldBy(cluster, "reports", name)));
      const isFull = async () => (await cluster.statuses()).some(({ nearLimits }) => nearLimits?.length);
      expect(await isFull()).to.equal(true);
      await root.auth.deleteUser("reports");
      await pause(10_000);
      expect([await held(), await isFull()]).to.deep.equal([[undefined, undefined, undefined], false]);
      // The reserve alone would give this user three connections.
      for (let at = 0; at < LIMIT - 2; at += 1) await (await cluster.connect(as("shop"))).put("k", "");
    }));

  it("is not confused with a new password, and lets the clients in again once the user is back", () =>
    simulate({ nodes: 1 }, async (cluster) => {
      const root = await addTeams(cluster);
      const reports = await cluster.connect(as("reports"));
      const sockets = [...cluster.world.network.sockets].filter(({ destroyed }) => !destroyed);
      await root.auth.setPassword("reports", "p");
      await pause(1_000);
      expect(sockets.filter(({ destroyed }) => destroyed)).to.have.length(0);
      await reports.get("k");
      await root.auth.deleteUser("reports");
      await pause(1_000);
      expect(sockets.filter(({ destroyed }) => destroyed)).to.have.length(2);
      await root.auth.addUser("reports", "p");
      await root.auth.grant("reports", "team");
      await reports.get("k");
      expect(await cluster.metric("n1", OPEN)).to.equal(2);
    }));
});

describe("a user's quotas at a member (F18)", () => {
  it("refuse one connection more, in every protocol, until one is closed", () =>
    simulate({ nodes: 1 }, async (cluster) => {
      const root = await addTeams(cluster);
      await root.quotas.set({ user: "reports" }, { connections: 2 });
      const [first] = [await cluster.connect(as("reports")), await cluster.connect(as("reports"))];
      const refusal = await failure(cluster.connect(as("reports")));
      expect(refusal.message).to.match(/quota of 2 connections and uses 2.*raftkv quota list/);
      expect((await cluster.request("n1", "PUT /kv/k", headersOf("reports"), "v")).text).to.contain(
        "QUOTA_EXCEEDED",
      );
      expect(await root.get("k")).to.equal(null);
      expect((await root.quotas.list())[0]?.used).to.include({ connections: 2 });
      await first.close();
      await pause(100);
      await cluster.connect(as("reports"));
    }));

  /** Returns the codes with which `loops` loops are refused, if each connects again at once. */
  async function reconnect(cluster: SimulatedCluster, loops: number, forMs: number): Promise<unknown[]> {
    await (await addTeams(cluster)).quotas.set({ user: "reports" }, { connections: 1 });
    await cluster.connect(as("reports"));
    const codes: unknown[] = [];
    const over = new AbortController();
    const loop = async (): Promise<void> => {
      while (!over.signal.aborted) codes.push(await codeOf(cluster.connect(as("reports"))));
    };
    await Promise.all([...Array.from({ length: loops }, loop), pause(forMs).then(() => over.abort())]);
    return codes;
  }

  it("slow down a program that connects again after each refusal", () =>
    simulate({ nodes: 1 }, async (cluster) => {
      const codes = await reconnect(cluster, 8, 5_000);
      expect(new Set(codes)).to.deep.equal(new Set(["QUOTA_EXCEEDED"]));
      expect(codes.length).to.be.within(8, 70);
    }));

  it("name the quota to more refused clients than can wait @long", () =>
    simulate({ nodes: 1 }, async (cluster) => {
      expect(new Set(await reconnect(cluster, 100, 300))).to.deep.equal(new Set(["QUOTA_EXCEEDED"]));
    }));

  it("count the watches of all its connections, until they end", () =>
    simulate({ nodes: 1 }, async (cluster) => {
      const root = await addTeams(cluster);
      await root.quotas.set({ user: "reports" }, { watches: 2 });
      const [one, other] = [await cluster.connect(as("reports")), await cluster.connect(as("reports"))];
      const watch = one.watch("a");
      await Promise.all([watch.started, other.watch("b").started]);
      expect(await codeOf(other.watch("c").started)).to.equal("QUOTA_EXCEEDED");
      watch.close();
      await pause(100);
      await other.watch("c").started;
      expect(await heldBy(cluster, "reports")).to.include({ connections: 2, watches: 2 });
      await other.close();
      await until("its watches are gone", async () => (await heldBy(cluster, "reports"))?.["watches"] === 0);
    }));
});

describe("a shared limit that is nearly reached", () => {
  it("is reported from 80% on, with the holder's name only for root (A10)", () =>
    simulate({ nodes: 1, settings: { maxLeases: 10 } }, async (cluster) => {
      await addTeams(cluster);
      const reports = await cluster.connect(as("reports"));
      const near = async (headers = {}) =>
        JSON.parse((await cluster.page("n1", "/v1/status", headers)).text).nearLimits;
      for (let at = 0; at < 7; at += 1) await reports.lease({ ttlSeconds: 60 });
      expect(await near()).to.deep.equal([]);
      await reports.lease({ ttlSeconds: 60 });
      expect(await near(headersOf("root"))).to.deep.equal([
        { kind: "leases", used: 8, limit: 10, holder: "reports", held: 8 },
      ]);
      expect((await cluster.page("n1", "/metrics", headersOf("root"))).text).to.contain(
        'raftkv_held{kind="leases",holder="reports",node="n1"} 8\n',
      );
      for (const headers of [{}, headersOf("shop")])
        for (const path of ["/v1/status", "/metrics", "/health"]) {
          const { status, text } = await cluster.page("n1", path, headers);
          expect([status, /\breports"/.test(text)], path).to.deep.equal([200, false]);
        }
    }));
});
