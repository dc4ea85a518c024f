import { until } from "@raftkv/kit";
import { BACKUP, pause, simulate } from "@raftkv/kit/sim";
import type { Patch, SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";
import { expectEqual, putMany } from "../support/simulated.js";

const settings = { ...BACKUP, backupEveryMs: 100, checkpointEntries: 20, logKeepEntries: 5 };

function bug(file: string, original: string, replacement: string): Patch {
  return { file: `packages/node/src/${file}`, original, replacement };
}

const BUGS: Readonly<Record<string, Patch>> = {
  "the log is not compacted past the checkpoint (S4)": bug(
    "group/group-parts.ts",
    "data.replica.checkpoint(() => durable(log))",
    "Promise.resolve(applier.appliedIndex)",
  ),
  "a checkpoint is not ahead of the synced log (S2)": bug(
    "group/group-parts.ts",
    "() => durable(log)",
    "async () => {}",
  ),
  "only committed entries are applied": bug(
    "group/replica/snapshot-tasks.ts",
    "applier.resume(base.index);",
    "applier.resume(base.index + 1_000);",
  ),
  "only applied entries are backed up (B1)": bug(
    "backup/ship/shipper.ts",
    "this.shipped = index;",
    "this.shipped = index + 1;",
  ),
  "the applied index never goes back": bug(
    "group/replica/snapshot-tasks.ts",
    "applier.resume(base.index);",
    "applier.suspend(); applier.resume(0);",
  ),
};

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

describe("the check of a simulated node's positions", () => {
  it("passes a node without a bug", () => simulate({ settings }, moveEveryPosition));

  for (const [relation, patch] of Object.entries(BUGS))
    it(`names a bug that breaks "${relation}"`, async () => {
      const outcome = await simulate({ settings, patches: [patch] }, moveEveryPosition).then(
        () => "passed",
        String,
      );
      expect(outcome).to.include(`breaks "${relation}"`);
    });
});
