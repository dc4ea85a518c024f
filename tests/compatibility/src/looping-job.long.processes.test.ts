import { LOG_FORMAT } from "@raftkv/fsm";
import { skipFor, until } from "@raftkv/kit";
import { expect } from "chai";
import { TODAY } from "./build.js";
import { releasedBuild, whyNoReleasedBuild } from "./from-history.js";
import { MixedCluster } from "./mixed/mixed-cluster.js";
import { RELEASES } from "./releases.js";

/** Each release lets one kind of loop pass a quota. */
const LOOPS = [
  { release: RELEASES[5], grows: "results" },
  { release: RELEASES[6], grows: "keys" },
];
const KEYS_MAX = 10;

for (const { release, grows } of LOOPS)
  describe(`a cluster of ${release.version} with quotas and a job that enqueues its own next step`, function () {
    it("is upgraded node by node under load with equal hashes, and only then stops the job (F1, F10, F19)", async function () {
      skipFor(this, whyNoReleasedBuild(release));
      const released = await releasedBuild(release);
      const cluster = await MixedCluster.start(released);
      try {
        await cluster.reachFormat(release.logFormat);
        const client = await cluster.connect(released);
        await client.quotas.set({ prefix: "reports/" }, { keys: KEYS_MAX });
        await client.quotas.set({ prefix: "shop/" }, { bytes: "1GiB" });
        cluster.write(await cluster.connect(TODAY), "shop/load/");
        const queue = client.namespace("reports/").queue("sync");
        const options = grows === "results" ? { keepMs: 86_400_000 } : {};
        let [steps, refusals] = [0, 0];
        await queue.add(0, options);
        const worker = queue.work(
          async (_job, tx) => {
            await new Promise((resolve) => setTimeout(resolve, 20));
            steps += 1;
            tx.enqueue(queue.job(steps, options));
            if (grows === "keys") tx.put(`pages/${steps}`, "x");
            return "a result ".repeat(200);
          },
          {
            onError: (error) => (refusals += Number((error as { code?: string }).code === "QUOTA_EXCEEDED")),
          },
        );
        const expectLooping = async (): Promise<void> => {
          const goal = steps + 2 * KEYS_MAX;
          await until("the job goes on", () => steps >= goal || refusals > 0);
          expect(refusals).to.equal(0);
          await cluster.expectServing(release.logFormat);
          await cluster.expectSameState();
        };
        await expectLooping();
        for (const name of ["n1", "n2"]) {
          await cluster.stop(name);
          await cluster.start(name, TODAY);
          await cluster.lead(name);
          await expectLooping();
        }

        // The old release gets a snapshot in which today's store has noted the lengths of large values.
        await client.put("shop/large", "x".repeat(5_000));
        await cluster.stop("n3");
        await cluster.returnBySnapshot("n3", released);
        await client.delete("shop/large");
        await expectLooping();

        await cluster.stop("n3");
        await cluster.start("n3", TODAY);
        await cluster.reachFormat(LOG_FORMAT);
        await until("the job is refused", () => refusals > 0);
        await worker.close();
        await cluster.expectCompared();
        await cluster.expectKept();
      } finally {
        await cluster.close();
      }
    });
  });
