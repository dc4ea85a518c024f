import { until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { warningsOf } from "../support/warnings.js";

/** The names by which the warnings refer to each kind of operation. */
const LOOPS = ["a consumer", "a follower of a stream", "a watch", "a lock or an election"];

describe("consumers, stream followers, watches and locks during an outage", () => {
  it("warn once for each kind that they keep retrying, and succeed when the node is back", async () => {
    const cluster = await startCluster({ nodes: 1 });
    const client = await until("it is connected", () => cluster.connect({ timeoutMs: 1_000 }));
    await cluster.stop("n1");
    const stream = client.stream("s");
    const end = { seq: 1 };
    const warnings = await warningsOf(async (soFar) => {
      const loops = Promise.all([
        stream.consume("position", () => {}, { end }),
        stream.read({ follow: true, end }).batches().next(),
        client.watch("a").started,
        client.watch("b").started,
        client.lock("l"),
      ]);
      await until("each loop has warned", () => soFar.length >= LOOPS.length);
      await cluster.start("n1");
      await (await cluster.connect()).stream("s").append([{ body: "" }]);
      await loops;
    });
    expect(warnings.map((warning) => warning.split(" has failed for ")[0])).to.have.members(LOOPS);
    for (const warning of warnings) expect(warning).to.include("keeps trying: UNAVAILABLE");
  });
});
