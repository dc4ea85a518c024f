import { LOG_FORMAT } from "@raftkv/fsm";
import { pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";
import { putMany } from "../support/simulated.js";

const settings = { hashCheckIntervalMs: 100, hashCheckPercent: 100 };

/** Writes, gives the leader time to raise the format and to compare the replicas, and returns each member's format. */
async function formatsLater(cluster: SimulatedCluster): Promise<(number | null)[]> {
  await putMany(cluster, 20);
  await pause(2_000);
  return (await cluster.statuses()).map(({ logFormat }) => logFormat);
}

const checksOf = (cluster: SimulatedCluster, name: string) =>
  cluster.metric(name, "raftkv_hash_checks_total");

describe("the format of the log while members are upgraded one by one", () => {
  it("is raised only once the last member was upgraded; what older ones do not know is not proposed before", () =>
    simulate({ settings, partsOf: { n2: { logFormat: 1 } } }, async (cluster) => {
      expect(await formatsLater(cluster)).to.deep.equal([1, 1, 1]);
      expect(await checksOf(cluster, "n1")).to.equal(0);

      // A node that is down blocks the upgrade, because it could come back with any version.
      await cluster.stop("n3");
      await cluster.stop("n2");
      cluster.partsOf.delete("n2");
      await cluster.start("n2");
      expect(await formatsLater(cluster)).to.deep.equal([1, 1]);

      await cluster.start("n3");
      expect(await formatsLater(cluster)).to.deep.equal([LOG_FORMAT, LOG_FORMAT, LOG_FORMAT]);
      expect(await checksOf(cluster, "n3")).to.be.above(0);
    }));

  it("that older members understand has replicas compared as a whole, and not part by part", () =>
    simulate({ settings, partsOf: { n2: { logFormat: 4 } } }, async (cluster) => {
      expect(await formatsLater(cluster)).to.deep.equal([4, 4, 4]);
      for (const name of cluster.names) expect(await checksOf(cluster, name), name).to.be.above(1);
    }));
});
