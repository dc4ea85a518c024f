import { put } from "@raftkv/client";
import type { Client, ConnectOptions } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";

const SILENCE_MS = 2_500;
/** The client checks its connections this often. */
const CHECK_MS = SILENCE_MS / 4;
/** This is enough for a new connection and a few commits, and less than any wait for a silent node. */
const PROMPT_MS = 200;

async function msOf({ world }: SimulatedCluster, call: () => Promise<unknown>): Promise<number> {
  const startMs = world.nowMs;
  await call();
  return world.nowMs - startMs;
}

function socketsOf({ driver, world }: SimulatedCluster) {
  return [...world.network.sockets].filter(({ destroyed, owner }) => !destroyed && owner === driver);
}

/** Returns a client that has written, and has then been idle until its pings have become rare. */
async function idler(cluster: SimulatedCluster, options: Partial<ConnectOptions> = {}): Promise<Client> {
  const client = await cluster.connect({ timeoutMs: 20_000, ...options });
  await client.put("count", "0");
  await pause(SILENCE_MS);
  return client;
}

/** Returns the pauses in what the client's first connection sends during the next minute. */
async function pausesOf(cluster: SimulatedCluster): Promise<number[]> {
  const [socket] = socketsOf(cluster);
  const pauses = [];
  for (const endMs = cluster.world.nowMs + 60_000; cluster.world.nowMs < endMs;) {
    const before = socket?.bytesWritten;
    const hasSent = (): boolean => socket?.bytesWritten !== before;
    pauses.push(await msOf(cluster, () => until("it sends", hasSent, { limitMs: 60_000, everyMs: 100 })));
  }
  return pauses;
}

describe("an idle client (C36)", () => {
  it("adds nothing to the log, and pings rarely, but often enough for a load balancer", () =>
    simulate({}, async (cluster) => {
      const client = await idler(cluster, { sessionTtlMs: 120_000 });
      const { lastIndex } = await cluster.leader();
      expect(Math.max(...(await pausesOf(cluster)))).to.be.within(10_000, 15_000);
      expect(await cluster.leader()).to.include({ lastIndex });
      expect(await client.increment("count")).to.include({ value: 1 });
    }));

  for (const [what, begin] of Object.entries({
    watch: (client: Client) => client.watch("key").started,
    lease: (client: Client) => client.lease({ ttlSeconds: 600 }),
  }))
    it(`keeps pinging quickly while it has a ${what}`, () =>
      simulate({}, async (cluster) => {
        await begin(await idler(cluster));
        expect(Math.max(...(await pausesOf(cluster)))).to.be.below(SILENCE_MS + CHECK_MS);
      }));

  it("applies each write once, and as soon as a client that keeps pinging, after a leader has died in silence (F3)", () =>
    simulate({}, async (cluster) => {
      const random = cluster.world.random.fork();
      const clients = [await idler(cluster)];
      for (const endpoint of cluster.endpoints) clients.push(await idler(cluster, { endpoints: [endpoint] }));
      const appender = clients[0]!.appender();
      const watcher = await idler(cluster);
      await watcher.watch("key").started;
      let count = 0;
      // The session is still used, is confirmed, and has expired.
      for (const idleMs of [20_000, 45_000, 130_000]) {
        await pause(idleMs + random.between(0, 5_000));
        const { name } = await cluster.leader();
        cluster.machine(name).losePower();
        await pause(random.pick([0, 300, 1_500, 5_000]));
        const calls = [watcher, ...clients].map((client) => msOf(cluster, () => client.increment("count")));
        const [watcherMs = 0, ...idlersMs] = await Promise.all(calls);
        expect(Math.max(...idlersMs)).to.be.below(watcherMs + PROMPT_MS);
        await appender.append([put("appended", "")]);
        count += calls.length;
        expect((await clients[0]!.get("count"))?.text()).to.equal(String(count));
        await cluster.start(name);
      }
    }));

  it("learns the outcome of a write that is cut off just before its session would have expired (F3)", () =>
    simulate({}, async (cluster) => {
      const client = await idler(cluster);
      await pause(56_000);
      const ends = cluster.names.map((name) => cluster.cut("driver", name));
      const write = client.increment("count");
      await pause(5_000);
      for (const socket of socketsOf(cluster)) socket.reset();
      for (const end of ends) end();
      expect(await write).to.include({ value: 1 });
    }));

  it("gives up all its dead connections at once, also if its requests time out sooner", () =>
    simulate({}, async (cluster) => {
      const client = await idler(cluster);
      const sockets = socketsOf(cluster);
      for (const socket of sockets) socket.pause();
      await client.get("count", { timeoutMs: 1 }).catch(() => {});
      await pause(SILENCE_MS / 2 + CHECK_MS + 10);
      expect(sockets.filter(({ destroyed }) => !destroyed)).to.have.length(0);
      expect(await msOf(cluster, () => client.get("count"))).to.be.below(PROMPT_MS);
    }));

  it("sends no read to a follower that has died in silence", () =>
    simulate({}, async (cluster, leader) => {
      for (const name of cluster.others(leader.name)) {
        const home = cluster.endpoint(name);
        const clients = [
          await idler(cluster, { endpoints: [home] }),
          await idler(cluster, { endpoints: [home, cluster.endpoint(leader.name)] }),
        ];
        cluster.machine(name).losePower();
        await pause(SILENCE_MS + CHECK_MS);
        for (const client of clients) {
          const read = () => Promise.all([1, 2, 3].map(() => client.getRange({ prefix: "" })));
          expect(await msOf(cluster, read)).to.be.below(PROMPT_MS);
        }
        await cluster.start(name);
      }
    }));

  it("finds the leader of five nodes after both of its own have died in silence", () =>
    simulate({ nodes: 5 }, async (cluster, leader) => {
      const names = [leader.name, cluster.others(leader.name)[0]!];
      const client = await idler(cluster, { endpoints: names.map((name) => cluster.endpoint(name)) });
      for (const name of names) cluster.machine(name).losePower();
      await Promise.all([cluster.settled(), pause(2 * SILENCE_MS)]);
      expect(await msOf(cluster, () => client.increment("count"))).to.be.below(PROMPT_MS);
    }));

  it("without sessions, notices by itself that all nodes have lost power", () =>
    simulate({}, async (cluster, leader) => {
      const client = await idler(cluster, { sessions: false });
      const names = [leader.name, ...cluster.others(leader.name)];
      for (const name of names) cluster.machine(name).losePower();
      await Promise.all([...names.map((name) => cluster.start(name)), pause(2 * SILENCE_MS)]);
      expect(await client.increment("count")).to.include({ value: 1 });
    }));

  it("notices by itself that its only node has lost power", () =>
    simulate({ nodes: 1 }, async (cluster, { name }) => {
      const client = await idler(cluster);
      cluster.machine(name).losePower();
      await Promise.all([cluster.start(name), pause(2 * SILENCE_MS)]);
      expect(await client.increment("count")).to.include({ value: 1 });
    }));
});
