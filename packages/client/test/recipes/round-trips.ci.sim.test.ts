import type { Client } from "@raftkv/client";
import { pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";
import { until } from "@raftkv/kit";

const ROUND_TRIP_MS = 40;

/**
 * Adds latency between the members. Returns a client, and `trips`, which measures a call in round trips of virtual
 * time.
 */
async function apart(cluster: SimulatedCluster) {
  const { names, world } = cluster;
  const client = await cluster.connect();
  for (const from of names.map((name) => cluster.machine(name)))
    for (const to of names.map((name) => cluster.machine(name)))
      if (from !== to) world.network.impair({ from, to, lane: null, delayMs: ROUND_TRIP_MS / 2 });
  await client.put("key", "value");
  const trips = async (call: () => Promise<unknown>): Promise<number> => {
    const startMs = world.nowMs;
    await call();
    return (world.nowMs - startMs) / ROUND_TRIP_MS;
  };
  return { client, trips };
}

const median = (values: number[]): number => values.sort((a, b) => a - b)[values.length >> 1] ?? NaN;

/** Adds a waiter to the lock's line, and resolves once its key exists. `holds` turns true when it gets the lock. */
async function join(client: Client) {
  const before = await client.count({ prefix: "lock/" });
  const waiter = { holds: false, lock: client.lock("lock") };
  waiter.lock.then(
    () => (waiter.holds = true),
    () => {},
  );
  await until("it has joined", async () => (await client.count({ prefix: "lock/" })) > before);
  return waiter;
}

describe("members that are 40 ms apart", () => {
  it("answer gets that arrive at random after one round trip (R18)", () =>
    simulate({}, async (cluster) => {
      const { client, trips } = await apart(cluster);
      const random = cluster.world.random.fork();
      const get = (): Promise<number> =>
        pause(random.between(0, 1_000)).then(() => trips(() => client.get("key")));
      expect(median(await Promise.all(Array.from({ length: 200 }, get)))).to.be.within(1, 1.15);
    }));

  it("take and release a free lock in three round trips, whichever member the client was given (C22)", () =>
    simulate({}, async (cluster) => {
      const { trips } = await apart(cluster);
      for (const endpoint of cluster.endpoints) {
        const client = (await cluster.connect({ endpoints: [endpoint] })).namespace("app/");
        const counts = [];
        while (counts.length < 5) counts.push(await trips(() => client.withLock("lock", () => {})));
        expect(Math.floor(median(counts))).to.equal(3);
      }
    }));

  it("hand a lock along a line in order, in one round trip each (C22)", () =>
    simulate({}, async (cluster) => {
      const { client, trips } = await apart(cluster);
      const [line, counts] = [[] as Awaited<ReturnType<typeof join>>[], [] as number[]];
      while (line.length < 8) line.push(await join(client));
      for (const [at, { lock }] of line.entries()) {
        expect(line.filter(({ holds }) => holds)).to.have.length(at + 1);
        counts.push(await trips(async () => Promise.all([(await lock).release(), line[at + 1]?.lock])));
      }
      expect(Math.floor(median(counts))).to.equal(1);
    }));
});

describe("a waiter for a lock (C22)", () => {
  it("joins again if its entry is deleted together with the holder's", () =>
    simulate({ nodes: 1 }, async (cluster) => {
      const client = await cluster.connect();
      const [, waiter] = [await join(client), await join(client)];
      const { revision } = await client.delete({ prefix: "lock/" });
      expect((await waiter.lock).token).to.be.above(revision);
    }));
});
