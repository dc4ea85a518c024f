import { pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";
import { DEFAULT_PERIODS, backedUp } from "../support/simulated-backup.js";

const MINUTE_MS = 60_000;
const REQUESTS_MAX = 10;

/**
 * Checks the number of requests to the backup's location in each minute. It first waits for the members to learn that
 * the last write has been shipped, which takes them a minute.
 */
async function expectFewRequests(cluster: SimulatedCluster, minutes: number): Promise<void> {
  const { requests } = cluster.backup.bucket;
  await backedUp(cluster);
  await pause(MINUTE_MS + 10_000);
  const counts: number[] = [];
  while (counts.length < minutes) {
    const before = requests.length;
    await pause(MINUTE_MS);
    counts.push(requests.length - before);
  }
  expect(Math.max(...counts), `the requests of each minute: ${counts.join(" ")}`).to.be.at.most(REQUESTS_MAX);
}

async function connectIdleClient(cluster: SimulatedCluster): Promise<void> {
  const client = await cluster.connect();
  await client.put("expiring", "value", { ttlSeconds: 86_400 });
}

describe("an idle cluster with --backup-to makes at most ten requests a minute", () => {
  it("with three members, a key that has a time to live and a connected client", () =>
    simulate({ settings: DEFAULT_PERIODS }, async (cluster) => {
      await connectIdleClient(cluster);
      await expectFewRequests(cluster, 3);
    }));

  // These runs include a comparison of the replicas' hashes, which is an entry in the log.
  for (const nodes of [3, 5]) {
    it(`with ${nodes} members`, () =>
      simulate({ nodes, settings: DEFAULT_PERIODS }, (cluster) => expectFewRequests(cluster, 12)));

    it(`with ${nodes} members and such a key and client, for twelve minutes`, () =>
      simulate({ nodes, settings: DEFAULT_PERIODS }, async (cluster) => {
        await connectIdleClient(cluster);
        await expectFewRequests(cluster, 12);
      }));
  }
});
