import { LOG_FORMAT } from "@raftkv/fsm";
import { pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";
import { codeOf } from "@raftkv/kit";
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
  it("is raised only after the last upgrade, and hash checks wait for it", () =>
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

  it("allows hash checks at format 4, where each check covers the whole store", () =>
    simulate({ settings, partsOf: { n2: { logFormat: 4 } } }, async (cluster) => {
      expect(await formatsLater(cluster)).to.deep.equal([4, 4, 4]);
      for (const name of cluster.names) expect(await checksOf(cluster, name), name).to.be.above(1);
    }));
});

describe("the format of the log after a restart", () => {
  it("is no reason to refuse a write while the leader has yet to apply the entry that raised it", () =>
    simulate({}, async (cluster) => {
      const client = await cluster.connect({ timeoutMs: 30_000 });
      await client.increment("n");
      for (const name of cluster.names) cluster.machine(name).losePower();
      // Two members elect a leader but cannot commit its first entry, and the third does not report its format.
      const cuts = [cluster.cut("n1", "n2", "bulk"), cluster.cut("n2", "n1", "bulk")];
      for (const name of ["n1", "n2"]) cluster.launch(name);
      expect((await cluster.leader()).logFormat).to.be.below(LOG_FORMAT);
      const outcome = codeOf(client.increment("n"));
      await pause(6_000);
      for (const end of cuts) end();
      expect(await outcome).to.equal("none");
      expect((await client.get("n"))?.text()).to.equal("2");
    }));
});
