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
 * Puts keys until the members have deleted the segments below `first`, and returns the last revision. Waiting alone
 * would not do: a leader keeps the entries that a slow follower lacks at a checkpoint, and only new entries cause
 * another checkpoint.
 */
async function putUntilCompacted(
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

describe("log compaction after a checkpoint (W5, S4)", () => {
  it("happens on every node, and the nodes restart with equal contents", () =>
    simulate(SHORT_LOG, async (cluster) => {
      const revision = await putUntilCompacted(cluster, cluster.names, 15);
      await expectEqual(cluster, revision);
      for (const name of cluster.names) await cluster.stop(name);
      await cluster.start();
      await putMany(cluster, BATCH);
      await expectEqual(cluster, revision + BATCH);
    }));

  it("continues while a member is down, which then catches up from one snapshot", () =>
    simulate(SHORT_LOG, async (cluster, { name: leader }) => {
      const [away = ""] = cluster.others(leader);
      const lastSegment = (name: string): number => segmentsOf(cluster, name).at(-1) ?? 0;
      await putMany(cluster, BATCH, VALUE_BYTES);
      await cluster.stop(away);
      const missed = await putUntilCompacted(
        cluster,
        cluster.running,
        Math.max(...cluster.names.map(lastSegment)) + 6,
      );
      cluster.launch(away);
      await expectEqual(cluster, missed);
      const revision = await putUntilCompacted(cluster, [away], lastSegment(away) + 1);
      await expectEqual(cluster, revision);
      expect(await cluster.metric(away, "raftkv_snapshots_received_total")).to.equal(1);
      await cluster.stop(away);
      cluster.launch(away);
      await expectEqual(cluster, revision);
    }));

  it("makes a store that lost its checkpoint wait for a snapshot, instead of replaying a partial log", () =>
    simulate(SHORT_LOG, async (cluster) => {
      const revision = await putUntilCompacted(cluster, ["n1"], 6);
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
