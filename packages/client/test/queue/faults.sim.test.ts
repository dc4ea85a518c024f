import { until } from "@raftkv/kit";
import { pause, simulate } from "@raftkv/kit/sim";
import { expect } from "chai";
import { LONG, QUIET, all, onOneNode, reaches } from "./scene.js";

describe("a work queue under faults (C15)", () => {
  it(
    "backs off and buries a job although the cluster has no room for the time stream",
    onOneNode(
      async ({ client, cluster, jobs }) => {
        await client.stream("other").append([{ body: "" }]);
        await client
          .txn()
          .then(jobs.job("fails", { attempts: 2, backoffMs: 3_000 }), jobs.job("slow"))
          .commit();
        const startMs = cluster.world.nowMs;
        const runs: string[] = [];
        jobs.work(
          async ({ attempt, data }) => {
            runs.push(
              `${String(data)} ${attempt} ${cluster.world.nowMs - startMs < 3_000 ? "early" : "late"}`,
            );
            if (data === "fails") throw new Error("no");
            await pause(1_000);
          },
          { concurrency: 2, ...QUIET },
        );
        await reaches(jobs, { dead: 1 });
        expect(runs).to.deep.equal(["fails 1 early", "slow 1 early", "fails 2 late"]);
        const [dead] = await all(jobs.dead());
        expect(dead?.error).to.equal("no");
        expect(dead?.diedAtMs).to.be.closeTo(cluster.driver.machine.wallMs(cluster.world.nowMs), 5_000);
      },
      { maxStreams: 1 },
    ),
  );

  it("ends a job and closes its worker on a full disk", () => {
    // On a disk of 100 MiB, a node needs 50 MiB free for puts and 38 MiB for deletes.
    let freeMib = 90;
    const statfs = async () => ({ bsize: 4_096, blocks: 100 * 256, bavail: freeMib * 256 });
    return simulate({ nodes: 1, partsOf: { n1: { statfs } } }, async (cluster) => {
      const jobs = (await cluster.connect()).queue("jobs");
      for (const data of [0, 1]) await jobs.add(data);
      // The end of the first job and the claim of the second are sent together.
      const worker = jobs.work(async () => {
        freeMib = 40;
        await until("the disk is full", async () => (await cluster.status("n1")).diskFull, LONG);
      }, QUIET);
      await reaches(jobs, { waiting: 1 });
      let isClosed = false;
      void worker.close().then(() => (isClosed = true));
      await until("the worker is closed", () => isClosed, LONG);
      // The next seed starts with the same disk.
      freeMib = 90;
    });
  });
});
