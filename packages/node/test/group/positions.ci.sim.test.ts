import { until } from "@raftkv/kit";
import { BACKUP, pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expectEqual, putMany } from "../support/simulated.js";

const settings = { ...BACKUP, backupEveryMs: 100, checkpointEntries: 20, logKeepEntries: 5 };

/** The leader applies entries ahead of its own disk, and then a follower needs a snapshot. */
async function moveEveryPosition(
  cluster: SimulatedCluster,
  { name: leader }: { readonly name: string },
): Promise<void> {
  const write = async (rounds: number): Promise<void> => {
    for (let round = 0; round < rounds; round += 1) {
      await putMany(cluster, 25);
      await pause(300);
    }
  };
  const release = cluster.holdLog(leader);
  const writing = write(1);
  await pause(500);
  release();
  await writing;
  const [away = ""] = cluster.others(leader);
  await cluster.stop(away);
  await pause(5_000);
  await write(5);
  cluster.launch(away);
  await until(
    "the snapshot is installed",
    async () => (await cluster.metric(away, "raftkv_snapshots_received_total")) > 0,
  );
  await expectEqual(cluster, await putMany(cluster, 1));
}

describe("a node's positions in its log", () => {
  it("stay in order while every one of them moves", () => simulate({ settings }, moveEveryPosition));
});
