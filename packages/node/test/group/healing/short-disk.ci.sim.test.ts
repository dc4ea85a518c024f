import { until } from "@raftkv/kit";
import { DATA_DIR, File, pause, simulate } from "@raftkv/kit/sim";
import { expect } from "chai";
import { storeOf } from "../../support/store-damage.js";

const KIB = 1024;
const VALUE = "v".repeat(16 * KIB);
/** The snapshot is so slow that the log has taken its share of the disk before the snapshot takes the rest. */
const settings = {
  spaceReserveBytes: "1MiB",
  spaceCheckMs: 1_000,
  walSegmentBytes: "16KiB",
  walSpareSegments: 0,
  logKeepEntries: 0,
  logKeepActiveBytes: 0,
  checkpointEntries: 20,
  snapshotBytesPerSecond: "64KiB",
};

describe("a member that heals on a short disk (W12, S12)", () => {
  it("deletes its old store before it applies the entries above the snapshot", () =>
    simulate({ settings }, async (cluster, { name }) => {
      const [member = ""] = cluster.others(name);
      const { disk } = cluster.machine(member);
      const client = await cluster.connect();
      async function put(prefix: string, count: number): Promise<void> {
        for (let at = 0; at < count; at++) {
          await client.put(`k/${prefix}${at}`, VALUE);
          await pause(20);
        }
      }
      await put("before", 40);
      await cluster.settled();
      await pause(2_000);
      cluster.kill(member);
      (disk.get(`${DATA_DIR}/groups/1/checkpoint`) as File).flip(100, 0);
      disk.capacityBytes = 2_320 * KIB;
      cluster.launch(member);
      await put("after", 70);
      await pause(15_000);
      await client.compact((await client.delete({ prefix: "k/" })).revision);
      const { revision } = await client.put("last", "");
      await until("it is back", async () => (await cluster.status(member)).revision === revision, {
        limitMs: 60_000,
      });
      expect(await cluster.status(member)).to.include({ healing: null, keys: 1 });
    }));
});

describe("a member that heals on a disk with room to spare (S12)", () => {
  it("serves before its old store is deleted", () =>
    simulate({ settings: { checkpointEntries: 1 } }, async (cluster, { name }) => {
      const [member = ""] = cluster.others(name);
      const { disk } = cluster.machine(member);
      await cluster.settled();
      await cluster.stop(member);
      const old = storeOf(cluster, member);
      // The deletion pauses after each file.
      for (let at = 0; at < 500; at++) disk.link(new File(), `${old}/file-${at}`);
      (disk.get(`${DATA_DIR}/groups/1/checkpoint`) as File).flip(100, 0);
      cluster.launch(member);
      await until("it is ready", async () => (await cluster.page(member, "/ready")).status === 200);
      const hasOld = () => disk.paths(DATA_DIR).some((path) => path.startsWith(`${old}/`));
      expect(hasOld()).to.equal(true);
      await until("the old store is gone", () => !hasOld());
    }));
});
