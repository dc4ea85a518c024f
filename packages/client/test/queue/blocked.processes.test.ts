import { until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";

describe("a worker whose handler blocks the process (C15)", () => {
  it("starts no further job of its batch under the lease that has expired meanwhile", async () => {
    const cluster = await startCluster({ nodes: 1, processes: true });
    const jobs = (await cluster.connect()).queue("jobs");
    for (const data of ["blocks", "next"]) await jobs.add(data);
    const runs: string[] = [];
    jobs.work(
      ({ attempt, data }) => {
        runs.push(`${String(data)} ${attempt}`);
        if (runs.length === 1) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_100);
      },
      { concurrency: 2, ttlSeconds: 1, onError: () => undefined },
    );
    await until("the second job has run", () => runs.some((run) => run.startsWith("next")));
    expect(runs).to.not.include("next 1");
  });
});
