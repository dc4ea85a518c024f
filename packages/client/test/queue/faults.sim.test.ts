import { pause } from "@raftkv/kit/sim";
import { expect } from "chai";
import { QUIET, all, onOneNode, reaches } from "./scene.js";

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
});
