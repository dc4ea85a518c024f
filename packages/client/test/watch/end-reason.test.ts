import type { Client, Watch } from "@raftkv/client";
import { expect } from "chai";
import { fakeCluster } from "../support/fake-cluster.js";
import type { FakeCluster } from "../support/fake-cluster.js";
import { failure, withFakeNodes } from "../support/help.js";

/** Iterates until the first event, or until the watch ends. */
async function loop(watch: Watch): Promise<void> {
  for await (const _event of watch) break;
}

describe("Watch.endReason (C4)", () => {
  let cluster: FakeCluster;
  let client: Client;

  beforeEach(async () => {
    cluster = await fakeCluster();
    client = await cluster.connect();
  });
  withFakeNodes();

  it("is closed after a break from the loop, and clientClosed after the client's close()", async () => {
    const [left, standby] = [client.watch("a"), client.namespace("n/").watch("leader")];
    await Promise.all([left.started, standby.started]);
    const waiting = loop(standby);
    await client.put("a", "1");
    await loop(left);
    expect([left.endReason, standby.endReason]).to.deep.equal(["closed", null]);
    await Promise.all([client.close(), waiting]);
    expect([left.endReason, standby.endReason]).to.deep.equal(["closed", "clientClosed"]);
  });

  it("is aborted after an abort, and failed after an error", async () => {
    const aborted = client.watch("a", { signal: AbortSignal.abort() });
    await client.put("a", "1");
    await client.compact((await client.put("a", "2")).revision);
    const failed = client.watch("a", { fromRevision: 1 });
    await failure(loop(failed), "COMPACTED");
    expect([aborted.endReason, failed.endReason]).to.deep.equal(["aborted", "failed"]);
  });
});
