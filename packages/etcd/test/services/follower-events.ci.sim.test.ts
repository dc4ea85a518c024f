// All times here are virtual, so they count messages and timers, whatever the machine's speed.
import { pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";
import { etcdOf, simulatedClient } from "../support/served.js";

/** This is half of the shortest timer, and several times what a message takes. */
const LAG_MS_MAX = 0.5;

/** Returns the median time from a put's answer until a watch at each follower has its event. */
async function medianLagMs(cluster: SimulatedCluster, leader: string, pauseMs: number): Promise<number> {
  for (const name of cluster.names) cluster.machine(name).disk.syncMs = 0.1;
  const writer = await cluster.connect();
  const watches = [];
  for (const name of cluster.others(leader)) {
    const watch = simulatedClient(cluster, name).open(etcdOf(cluster).Watch.Watch);
    watch.send({ create_request: { key: Buffer.from("key") } });
    await watch.next();
    watches.push(watch);
  }
  // The leader forgets the requests for a read index that the followers have made at their start.
  await pause(2_000);
  const lags: number[] = [];
  while (lags.length < 15) {
    await writer.put("key", "value");
    const answeredMs = cluster.world.nowMs;
    for (const watch of watches) await watch.next();
    lags.push(cluster.world.nowMs - answeredMs);
    await pause(pauseMs);
  }
  return lags.toSorted((a, b) => a - b)[7] as number;
}

describe("a watch at each follower", () => {
  for (const pauseMs of [0, 20, 1_500]) {
    it(`gets its events without a delay, with ${pauseMs} ms between puts`, () =>
      simulate({}, async (cluster, leader) => {
        expect(await medianLagMs(cluster, leader.name, pauseMs)).to.be.below(LAG_MS_MAX);
      }));
  }
});
