import { connect } from "@raftkv/client";
import { expect } from "chai";
import { realCluster } from "../support/real-cluster.js";
import { warningsOf } from "../support/warnings.js";

describe("a queue that is used in a way that cannot work", () => {
  const real = realCluster({ nodes: 1 });

  it("warns once of add(job()), and of a generator as a handler", async () => {
    const jobs = real.client.queue("jobs");
    const warnings = await warningsOf(async () => {
      await jobs.work(async () => {}).close();
      await jobs.work(async function* () {}).close();
      await jobs.add({ op: "plain" });
      for (const data of [1, 2]) await jobs.add(jobs.job(data));
    });
    const own = warnings.filter((text) => text.startsWith("in the queue jobs"));
    expect(own.map((text) => /generator|result of job/.exec(text)?.[0])).to.deep.equal([
      "generator",
      "result of job",
    ]);
  });

  it("warns of work() on a closed client", async () => {
    const client = await connect({ endpoints: real.cluster.endpoints });
    await client.close();
    const warnings = await warningsOf(() => client.queue("jobs").work(() => {}));
    expect(warnings).to.deep.equal(["in the queue jobs, work() does nothing, because the client is closed"]);
  });
});
