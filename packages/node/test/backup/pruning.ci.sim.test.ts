import type { Client } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";
import {
  SHORT_PERIODS,
  expectSound,
  leaderReports,
  restoredValue,
  writeFor,
} from "../support/simulated-backup.js";

const DAY_MS = 86_400_000;
/** The leader takes a snapshot once in this period, and prunes twice. */
const KEEP_MS = 12_000;
const OPTIONS = { settings: { ...SHORT_PERIODS, backupKeepMs: KEEP_MS } };
const EAGER = { ...OPTIONS, tuning: { constants: { "log between a backup's snapshots": 90_000 } } };

/** Writes until the location has its second snapshot. The first one is then needed for another retention period. */
async function untilSecondSnapshot(
  cluster: SimulatedCluster,
): Promise<{ client: Client; first: string; second: string }> {
  const client = await cluster.connect();
  for (;;) {
    const [first, second] = cluster.backup.bucket.names("/snapshots/");
    if (first !== undefined && second !== undefined) return { client, first, second };
    await writeFor(cluster, client, 100, 100);
  }
}

/** Pruning always keeps two snapshots, so only with a third does its age alone protect the first. Needs `EAGER`. */
async function untilThirdSnapshot(cluster: SimulatedCluster): Promise<{ client: Client; first: string }> {
  const { client, first } = await untilSecondSnapshot(cluster);
  await client.put("large", "x".repeat(100_000));
  await until("the third snapshot is stored", () => cluster.backup.bucket.names("/snapshots/").length > 2);
  return { client, first };
}

describe("pruning a backup (B7)", () => {
  it("keeps the retention period restorable, and leaves another cluster's folder alone @long", () =>
    simulate(OPTIONS, async (cluster) => {
      const { bucket } = cluster.backup;
      const { client, first } = await untilSecondSnapshot(cluster);
      const foreign = [...bucket.objects].map(
        ([name, bytes]) => [name.replace(/^\w+/, "f".repeat(32)), bytes] as const,
      );
      for (const [name, bytes] of foreign) bucket.objects.set(name, bytes);
      for (let round = 0; round < 4; round += 1) {
        const { revision } = await client.put("round", String(round));
        await writeFor(cluster, client, KEEP_MS - 2_000);
        expect(await restoredValue(cluster, revision, "round")).to.equal(String(round));
      }
      expect(bucket.names()).not.to.include(first);
      expect(bucket.names("f".repeat(32))).to.have.length(foreign.length);
      await expectSound(cluster);
    }));

  it("deletes nothing early while all clocks disagree, or while the leader's alone is weeks ahead", () =>
    simulate(EAGER, async (cluster) => {
      const { bucket } = cluster.backup;
      const { client, first } = await untilThirdSnapshot(cluster);
      const [next = ""] = cluster.others((await cluster.leader()).name);
      for (const [at, machine] of [...cluster.machines.values()].entries())
        machine.wallErrorMs = (at + 1) * 30 * DAY_MS;
      await client.members.transferLeadership({ to: next });
      await writeFor(cluster, client, KEEP_MS / 3);
      expect(bucket.names("/snapshots/")).to.have.length.above(2).and.include(first);
      for (const name of cluster.others(next)) cluster.machine(name).wallErrorMs = 0;
      await writeFor(cluster, client, KEEP_MS / 3);
      expect(bucket.names()).to.include(first);
      await writeFor(cluster, client, 2 * KEEP_MS);
      expect(bucket.names()).not.to.include(first);
      await expectSound(cluster);
    }));

  it("deletes nothing for as long as all clocks disagree", () =>
    simulate(EAGER, async (cluster) => {
      const { client, first } = await untilThirdSnapshot(cluster);
      for (const [at, machine] of [...cluster.machines.values()].entries())
        machine.wallErrorMs = (at + 1) * 30 * DAY_MS;
      await client.members.transferLeadership();
      // A leader's first pruning only notes the time, so this lasts for several.
      await writeFor(cluster, client, 1.5 * KEEP_MS, 2_000);
      expect(cluster.backup.bucket.names("/snapshots/")).to.have.length.above(2).and.include(first);
    }));

  it("keeps the snapshot before a damaged one, until an intact one is old enough", () =>
    simulate(OPTIONS, async (cluster) => {
      const { bucket } = cluster.backup;
      const { client, first, second } = await untilSecondSnapshot(cluster);
      // A snapshot's name ends with its id, which the names of its parts contain too.
      const part = bucket.objects.get(bucket.names(`-${second.slice(-8)}-`)[0] ?? "") as Buffer;
      part.writeUInt8(part.readUInt8(50) ^ 1, 50);
      const { revision } = await client.put("after", "the damage");
      await writeFor(cluster, client, 1.5 * KEEP_MS + 2_000);
      await leaderReports(cluster, "BACKUP_DAMAGED");
      expect(bucket.names()).to.include(first);
      expect(await restoredValue(cluster, revision, "after")).to.equal("the damage");
      await writeFor(cluster, client, KEEP_MS);
      expect(bucket.names()).not.to.include(second);
      await leaderReports(cluster, null);
      await expectSound(cluster);
    }));

  it("is not taken for damage by a verification that listed the backup before it @long", () =>
    simulate(OPTIONS, async (cluster) => {
      const { backup, product } = cluster;
      const { client, first } = await untilSecondSnapshot(cluster);
      const listed = await backup.latest();
      while (backup.bucket.objects.has(first)) await writeFor(cluster, client, 500);
      const work = { directory: "/replay", onProgress: () => undefined, onWarning: () => undefined };
      const { last, problems } = await product.backup.verify(
        backup.folder(listed.clusterId),
        listed,
        true,
        work,
      );
      expect([problems.length, last?.index]).to.deep.equal([0, listed.highestIndex]);
    }));

  it("leaves no snapshot without its parts when a removal breaks off", () =>
    simulate(OPTIONS, async (cluster) => {
      const { bucket } = cluster.backup;
      const { client } = await untilSecondSnapshot(cluster);
      bucket.impair({ kind: "loses replies", hits: ({ kind }) => kind === "remove" });
      while (!bucket.requests.some(({ kind }) => kind === "remove"))
        await writeFor(cluster, client, 100, 100);
      // All nodes are killed, so that none can finish the removal before the backup is verified.
      for (const name of cluster.names) cluster.kill(name);
      await expectSound(cluster);
    }));
});
