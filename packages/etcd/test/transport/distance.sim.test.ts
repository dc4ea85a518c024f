// A message that exceeds HTTP/2's flow-control window costs an extra round trip. After a connection's first long
// message, the node widens its windows if memory allows. The tests count round trips in simulated time.
import { expect } from "chai";
import type * as Etcd from "@raftkv/etcd";
import { pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";

const TRIP_MS = 40;
const MIB = 1024 * 1024;
const LONG_BYTES = 100_000;
const WIDENED = [2, 1];
const STAYED_NARROW = [2, 2];
/** This node has memory for one connection with wide windows. */
const ONE_WIDE_CONNECTION = { nodes: 1, settings: { maxPartialBytes: "16MiB" } };

/** Sets a round-trip time of `TRIP_MS` between all machines, and connects a client to the leader. */
async function farClient(cluster: SimulatedCluster) {
  const { GrpcClient, KV } = cluster.product.etcd as typeof Etcd;
  const { network } = cluster.world;
  const machines = [...network.machines.values()];
  const leader = (await cluster.leader()).name;
  network.heal();
  network.windowBytes = 64 * MIB;
  network.bytesPerMs = 10 * MIB;
  for (const from of machines)
    for (const to of machines)
      if (from !== to) network.impair({ from, to, lane: null, delayMs: TRIP_MS / 2 });
  const client = new GrpcClient(`http://${cluster.endpoint(leader)}`);
  /** Resolves to the number of round trips that the put took. */
  const put = async (bytes: number): Promise<number> => {
    const fromMs = cluster.world.nowMs;
    await client.call(KV.Put, { key: Buffer.from("key"), value: Buffer.alloc(bytes) });
    return (cluster.world.nowMs - fromMs) / TRIP_MS;
  };
  /** Returns the whole round trips of each put. The second takes only one if the first has widened the windows. */
  const twoLongPuts = async (): Promise<number[]> =>
    [await put(LONG_BYTES), await put(LONG_BYTES)].map(Math.floor);
  await put(1);
  return { client, leader, put, twoLongPuts };
}

describe("etcd's API over long links", () => {
  it("takes a megabyte in one round trip after the connection's first long message", () =>
    simulate(ONE_WIDE_CONNECTION, async (cluster) => {
      const { put } = await farClient(cluster);
      expect(Math.floor(await put(LONG_BYTES))).to.equal(2);
      for (let left = 5; left > 0; left -= 1) expect(Math.floor(await put(1e6))).to.equal(1);
    }));

  it("gives wide windows to few connections, and passes on those of a closed or idle one (E5) @ci", () =>
    simulate(ONE_WIDE_CONNECTION, async (cluster) => {
      const [first, second, third] = [
        await farClient(cluster),
        await farClient(cluster),
        await farClient(cluster),
      ];
      expect(await first.twoLongPuts()).to.deep.equal(WIDENED);
      expect(await second.twoLongPuts()).to.deep.equal(STAYED_NARROW);

      first.client.close();
      expect(await second.twoLongPuts()).to.deep.equal(WIDENED);

      // The second connection is idle for so long that it loses its wide windows.
      await pause(80_000);
      expect(await third.twoLongPuts()).to.deep.equal(WIDENED);
      expect(await second.twoLongPuts()).to.deep.equal(STAYED_NARROW);
    }));

  it("narrows the windows for a burst that exceeds the node's memory, and completes it (E5) @ci", () =>
    simulate(ONE_WIDE_CONNECTION, async (cluster) => {
      const { put, twoLongPuts } = await farClient(cluster);
      expect(await twoLongPuts()).to.deep.equal(WIDENED);
      await Promise.all(Array.from({ length: 28 }, () => put(1e6)));
      await pause(10_000);
      expect((await twoLongPuts())[1]).to.equal(1);
    }));

  it("answers 256 concurrent writers after one round trip to the leader and one to a follower @long", () =>
    simulate({}, async (cluster) => {
      const { put } = await farClient(cluster);
      const averageOfThreePuts = async (_: unknown, at: number): Promise<number> => {
        await pause(at / 4);
        return ((await put(256)) + (await put(256)) + (await put(256))) / 3;
      };
      const trips = await Promise.all(Array.from({ length: 256 }, averageOfThreePuts));
      expect(Math.max(...trips)).to.be.below(2.5);
    }));

  it("sends a restarted follower megabytes in each round trip @long", () =>
    simulate({ settings: { walSegmentBytes: "4MiB" } }, async (cluster) => {
      const { leader, put } = await farClient(cluster);
      const follower = cluster.others(leader)[0] as string;
      cluster.kill(follower);
      await Promise.all(Array.from({ length: 1024 }, () => put(24 * 1024)));
      const { lastIndex } = await cluster.status(leader);
      /** Resolves to the milliseconds from now until the follower's log or store has all entries. */
      const msUntil = async (part: "lastIndex" | "appliedIndex"): Promise<number> => {
        const fromMs = cluster.world.nowMs;
        while (((await cluster.status(follower).catch(() => null))?.[part] ?? 0) < lastIndex) await pause(5);
        return cluster.world.nowMs - fromMs;
      };
      cluster.launch(follower);
      // The 24 MiB are three windows. The rest is the start, the handshakes and the probe.
      expect((await msUntil("lastIndex")) / TRIP_MS).to.be.below(16);
      // The last entries hold the store back by 100 ms at most (R42), and applying needs no round trip.
      expect(await msUntil("appliedIndex")).to.be.below(100 + TRIP_MS);
    }));
});
