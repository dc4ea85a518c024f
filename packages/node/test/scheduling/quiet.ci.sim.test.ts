// An idle cluster saves CPU by sending fewer heartbeats than the usual 200 in ten seconds. That must not slow its
// reaction to failures. A lane is one of the connections between two members, and "control" carries the heartbeats.
import { until } from "@raftkv/kit";
import { PEER_PORT, pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";

/** Returns a member's open sockets of a lane. It has two for each peer: one that it dialled, and one it accepted. */
const socketsOf = (cluster: SimulatedCluster, name: string, lane: string) =>
  [...cluster.world.network.sockets].filter(
    (socket) => socket.lane === lane && socket.owner === cluster.machine(name).process && !socket.destroyed,
  );

/** Returns the number of times in ten seconds that the member writes to the busiest socket of a lane. */
async function writesOf(cluster: SimulatedCluster, name: string, lane: string): Promise<number> {
  const seen = socketsOf(cluster, name, lane).map((socket) => ({
    socket,
    at: socket.bytesWritten,
    writes: 0,
  }));
  expect(seen).to.have.length(4);
  for (let step = 0; step < 1_000; step += 1) {
    await pause(10);
    for (const one of seen) {
      if (one.socket.bytesWritten > one.at) one.writes += 1;
      one.at = one.socket.bytesWritten;
    }
  }
  return Math.max(...seen.map(({ writes }) => writes));
}

async function idleLeader(cluster: SimulatedCluster): Promise<{ name: string; term: number }> {
  await cluster.settled();
  await pause(8_000);
  return cluster.settled();
}

describe("an idle cluster (R34)", () => {
  it("sends a third of the heartbeats, few pings on unused lanes, and keeps its leader", () =>
    simulate({}, async (cluster) => {
      const { name, term } = await idleLeader(cluster);
      expect(await writesOf(cluster, name, "control")).to.be.within(65, 90);
      expect(await writesOf(cluster, name, "bulk")).to.be.within(1, 2);
      await pause(120_000);
      expect(await cluster.settled()).to.include({ name, term });
    }));

  it("keeps the usual heartbeats if any member sets heartbeatMs, even to the default", () =>
    simulate({}, async (cluster) => {
      const [follower = ""] = cluster.others((await cluster.settled()).name);
      await cluster.stop(follower);
      cluster.configure(follower, { heartbeatMs: 50 });
      await cluster.start(follower);
      const { name } = await idleLeader(cluster);
      expect(await writesOf(cluster, name, "control")).to.be.at.least(190);
    }));

  it("keeps the usual pace while leader leases are on", () =>
    simulate({}, async (cluster) => {
      const client = await cluster.connect();
      await client.leaderLeases.on();
      await client.close();
      expect(await writesOf(cluster, (await idleLeader(cluster)).name, "control")).to.be.at.least(190);
    }));

  // A lane in use is pinged once a second and closed after three missed pings, which takes less than 4,100 ms.
  it("replaces a silent leader as fast as a busy cluster, and closes all lanes to it in time", () =>
    simulate({}, async (cluster) => {
      const { world } = cluster;
      for (let round = 0; round < 5; round += 1) {
        const { name, term } = await idleLeader(cluster);
        await pause(world.random.below(1_000));
        const others = cluster.others(name);
        const dialled = others.flatMap((other) =>
          ["control", "bulk", "snapshot"].flatMap((lane) =>
            socketsOf(cluster, other, lane).filter(
              ({ remote, remotePort }) => remote === cluster.machine(name) && remotePort === PEER_PORT,
            ),
          ),
        );
        expect(dialled).to.have.length(6);
        const mends = others.flatMap((other) => [cluster.cut(name, other), cluster.cut(other, name)]);
        const cutAtMs = world.nowMs;
        const next = await until(
          "another member leads",
          async () =>
            (await cluster.statuses()).find((one) => one.role === "leader" && one.term > term) ?? null,
          { everyMs: 5 },
        );
        // A split vote costs one more term and one more timeout.
        expect(world.nowMs - cutAtMs).to.be.below((next.term - term) * 1_030);
        await pause(4_100 - (world.nowMs - cutAtMs));
        expect(dialled.filter(({ destroyed }) => !destroyed).map(({ lane }) => lane)).to.deep.equal([]);
        for (const mend of mends) mend();
      }
    }));

  it("notices a broken idle lane within four seconds of using it", () =>
    simulate({}, async (cluster) => {
      const client = await cluster.connect();
      const { name } = await idleLeader(cluster);
      const [follower = ""] = cluster.others(name);
      const lane = socketsOf(cluster, name, "bulk").find(
        ({ remote, remotePort }) => remote === cluster.machine(follower) && remotePort === PEER_PORT,
      );
      cluster.cut(name, follower, "bulk");
      await client.put("key", "value");
      await pause(4_100);
      expect(lane?.destroyed).to.equal(true);
    }));

  it("soon confirms a read with the other follower if the usual one is silent", () =>
    simulate({}, async (cluster) => {
      const { world } = cluster;
      const client = await cluster.connect();
      for (let round = 0; round < 12; round += 1) {
        await client.get("key");
        const { name } = await idleLeader(cluster);
        await pause(world.random.below(140));
        const mend = cluster.cut(cluster.others(name)[round % 2] ?? "", name);
        const askedMs = world.nowMs;
        await client.get("key");
        expect(world.nowMs - askedMs).to.be.below(90);
        mend();
      }
    }));

  it("expires a lease as punctually as a busy cluster", () =>
    simulate({}, async (cluster) => {
      const { world } = cluster;
      const client = await cluster.connect();
      const { name } = await idleLeader(cluster);
      const lastIndex = async () => (await cluster.status(name)).lastIndex;
      for (let round = 0; round < 8; round += 1) {
        await pause(world.random.below(140));
        (await client.lease({ ttlSeconds: 3 })).stop();
        const [grantedMs, index] = [world.nowMs, await lastIndex()];
        await until("the leader ends the lease", async () => (await lastIndex()) > index, { everyMs: 5 });
        expect(world.nowMs - grantedMs).to.be.within(2_900, 3_070);
      }
    }));
});
