import { byTier, until } from "@raftkv/kit";
import { expect } from "chai";
import { realCluster } from "../support/real-cluster.js";

const WAITING = byTier(10_000, 100_000);
const BATCH = 25;
const BATCHES_AT_ONCE = 40;
const CONCURRENCY = 4;

describe("a long queue (C17)", () => {
  const real = realCluster({ nodes: 1 });

  it(`runs a high-priority job before ${WAITING} waiting ones, in a new worker and in a busy one`, async function () {
    const jobs = real.client.queue("jobs");
    const addBatch = () =>
      real.client
        .txn()
        .then(...Array.from({ length: BATCH }, () => jobs.job("plain")))
        .commit();
    for (let added = 0; added < WAITING; added += BATCH * BATCHES_AT_ONCE)
      await Promise.all(Array.from({ length: BATCHES_AT_ONCE }, addBatch));
    await jobs.add("first", { priority: "high" });
    const seen: unknown[] = [];
    const worker = jobs.work(
      ({ data }, tx) => {
        // The 100th handler adds the second urgent job, so that its place does not depend on the machine's speed.
        if (seen.push(data) === 100) tx.enqueue(jobs.job("second", { priority: "high" }));
      },
      { concurrency: CONCURRENCY },
    );
    await until("the second urgent job has begun", () => seen.includes("second"));
    await worker.close();
    expect(seen.indexOf("first")).to.equal(0);
    // The jobs that were claimed before the watch showed the urgent one may still begin.
    expect(seen.indexOf("second") - 100).to.be.below(2 * CONCURRENCY);
  });
});
