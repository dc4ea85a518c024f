import { until } from "@raftkv/kit";
import { DATA_DIR, pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";
import { expectEqual, putMany, segmentsOf } from "../../support/simulated.js";

/** Fifteen such values fill a segment. */
const VALUE_BYTES = 4_096;
const BATCH = 12;
const SHORT_LOG = {
  settings: {
    walSegmentBytes: "64KiB",
    walMemtableBytes: "16KiB",
    checkpointEntries: 100,
    logKeepEntries: 10,
  },
};

/**
 * Puts until the members have dropped the segments below `first`, and returns the last revision. A leader keeps what a
 * slow follower lacks at a checkpoint, and without further entries there is no next checkpoint.
 */
async function putUntilCut(
  cluster: SimulatedCluster,
  names: readonly string[],
  first: number,
): Promise<number> {
  const isCut = (segments: number[]): boolean => (segments[0] ?? 0) >= first && segments.length <= 25;
  for (let puts = 0; puts < 5_000; puts += BATCH) {
    const revision = await putMany(cluster, BATCH, VALUE_BYTES);
    if (names.every((name) => isCut(segmentsOf(cluster, name)))) return revision;
    await pause(50);
  }
  return expect.fail(`${names.join(", ")} keep the segments below ${first}`);
}

describe("the log is cut after a checkpoint (W5, S4)", () => {
  it("on every node, and what is left still opens to the same contents", () =>
    simulate(SHORT_LOG, async (cluster) => {
      const revision = await putUntilCut(cluster, cluster.names, 15);
      await expectEqual(cluster, revision);
      for (const name of cluster.names) await cluster.stop(name);
      await cluster.start();
      await putMany(cluster, BATCH);
      await expectEqual(cluster, revision + BATCH);
    }));

  it("also while a member is away, which then catches up through a snapshot, whoever leads", () =>
    simulate(SHORT_LOG, async (cluster, { name: leader }) => {
      const [away = ""] = cluster.others(leader);
      const lastSegment = (name: string): number => segmentsOf(cluster, name).at(-1) ?? 0;
      await putMany(cluster, BATCH, VALUE_BYTES);
      await cluster.stop(away);
      const missed = await putUntilCut(
        cluster,
        cluster.running,
        Math.max(...cluster.names.map(lastSegment)) + 6,
      );
      cluster.launch(away);
      await expectEqual(cluster, missed);
      const revision = await putUntilCut(cluster, [away], lastSegment(away) + 1);
      await expectEqual(cluster, revision);
      expect(await cluster.metric(away, "raftkv_snapshots_received_total")).to.equal(1);
      await cluster.stop(away);
      cluster.launch(away);
      await expectEqual(cluster, revision);
    }));

  it("so a store that lost its checkpoint waits for a snapshot, and is not rebuilt from a log that begins later", () =>
    simulate(SHORT_LOG, async (cluster) => {
      const revision = await putUntilCut(cluster, ["n1"], 6);
      for (const name of cluster.names) await cluster.stop(name);
      cluster.machine("n1").disk.remove(`${DATA_DIR}/groups/1/checkpoint`);
      cluster.launch("n1");
      expect(await until("it heals", async () => (await cluster.status("n1")).healing)).to.match(
        /checkpoint.*: expected a checkpoint, since the log begins after index \d+, found none/,
      );
      for (const name of cluster.others("n1")) cluster.launch(name);
      await expectEqual(cluster, revision);
    }));
});
