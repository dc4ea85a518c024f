import { connect } from "@raftkv/client";
import { clock, until } from "@raftkv/kit";
import { Op } from "@raftkv/protocol";
import { expect } from "chai";
import { getEventListeners } from "node:events";
import { fakeCluster } from "./support/fake-cluster.js";
import { FakeNode, refusal, servingScript } from "./support/fake-node.js";
import { blackHole, connected, failure, withFakeNodes } from "./support/help.js";

/** Starts a leader that accepts connections but answers no request. */
async function silent(): Promise<FakeNode> {
  const node = await FakeNode.start();
  node.leader = node.asLeader(1);
  return node;
}

describe("Client.close (C4)", () => {
  withFakeNodes();

  it("ends writes that were sent with OUTCOME_UNKNOWN, and everything else with CLOSED", async () => {
    const node = await silent();
    const client = await connected({ endpoints: [node.address] });
    const sentPut = failure(client.put("k", "v"), "OUTCOME_UNKNOWN");
    const sentGet = failure(client.get("k"), "CLOSED");
    await until("they were sent", () => node.requests.length === 2);
    const unsentPut = failure(client.put("k", "v"), "CLOSED");
    await client.close();
    await Promise.all([sentPut, sentGet, unsentPut]);
    await until("the node is left", () => node.connected === 0);
    expect(node.requests.length).to.equal(2);
  });

  it("ends writes that wait for a leader with CLOSED", async () => {
    const serve = servingScript();
    const node = await FakeNode.start({
      script: (request, self, origin) =>
        request.op === Op.get
          ? serve(request, self, origin)
          : refusal(request, "UNAVAILABLE", { retryAfterMs: 10_000 }),
    });
    const client = await connected({ endpoints: [node.address] });
    const put = failure(client.put("k", "v"), "CLOSED");
    await client.get("k", { consistency: "serializable" }); // This reply follows the put's refusal.
    await client.close();
    await put;
    expect(node.requests.length).to.equal(2);
  });

  it("makes later calls fail with CLOSED, and may be called again", async () => {
    const node = await silent();
    const client = await connected({ endpoints: [node.address] });
    const closing = client.close();
    expect(client.close()).to.equal(closing);
    await failure(client.put("k", "v"), "CLOSED");
    await closing;
    await failure(client.get("k"), "CLOSED");
    await failure(client.delete("k"), "CLOSED");
    await client.close();
    expect(node.dialled).to.equal(1);
  });

  it("returns the same promise when a lease's abort listener calls it during the close", async () => {
    const { connect } = await fakeCluster();
    const client = await connect();
    const { signal } = await client.lease({ ttlSeconds: 10 });
    const closing: Promise<void>[] = [];
    signal.addEventListener("abort", () => closing.push(client.close()));
    closing.push(client.close());
    expect(closing[1]).to.equal(closing[0]);
    await closing[1];
  });

  it("resolves even if the node is frozen", async () => {
    const node = await silent();
    const client = await connected({ endpoints: [node.address] });
    node.freeze();
    const startMs = clock.nowMs;
    await client.close();
    // The library `ws` gives up by itself, but only after 30 s.
    expect(clock.nowMs - startMs).to.be.below(2_000);
  });

  it("stops the client from reconnecting", async () => {
    const node = await silent();
    const client = await connected({ endpoints: [node.address] });
    node.cut();
    await client.close();
    const dialled = node.dialled;
    await new Promise((resolve) => setImmediate(resolve));
    expect(node.dialled).to.equal(dialled);
  });
});

describe("the signal option", () => {
  withFakeNodes();

  /** Returns the promise's rejection reason, or null if it resolves. */
  const reason = async (promise: Promise<unknown>): Promise<unknown> =>
    promise.then(
      () => null,
      (error: unknown) => error,
    );

  it("rejects reads and unsent writes with the signal's reason", async () => {
    const node = await silent();
    const client = await connected({ endpoints: [node.address] });
    const controller = new AbortController();
    const { signal } = controller;
    const sentGet = reason(client.get("k", { signal }));
    await until("it was sent", () => node.requests.length === 1);
    const unsentPut = reason(client.put("k", "v", { signal }));
    controller.abort(new Error("enough"));
    expect(await sentGet).to.equal(signal.reason);
    expect(await unsentPut).to.equal(signal.reason);
    expect(await reason(client.put("k", "v", { signal }))).to.equal(signal.reason);
    node.script = servingScript();
    await client.put("k", "v");
    expect(node.requests.length).to.equal(2);
  });

  it("ends a write that was sent with OUTCOME_UNKNOWN, the reason as its cause (C1)", async () => {
    const node = await silent();
    const client = await connected({ endpoints: [node.address] });
    const controller = new AbortController();
    const put = failure(client.put("k", "v", { signal: controller.signal }), "OUTCOME_UNKNOWN");
    await until("it was sent", () => node.requests.length === 1);
    controller.abort(new Error("enough"));
    expect((await put).cause).to.equal(controller.signal.reason);
  });

  it("has no effect on a call that has finished", async () => {
    const node = await silent();
    node.script = servingScript();
    const client = await connected({ endpoints: [node.address] });
    const controller = new AbortController();
    expect(await client.put("k", "v", { signal: controller.signal })).to.deep.equal({ revision: 1 });
    expect(getEventListeners(controller.signal, "abort")).to.deep.equal([]);
    controller.abort();
    await client.put("k", "v");
  });

  it("adds one listener for all calls that share a signal, and removes it when they end", async () => {
    const { connect } = await fakeCluster();
    const client = await connect();
    const { signal } = new AbortController();
    const puts = Array.from({ length: 20 }, (_, i) => client.put(`k${i}`, "v", { signal }));
    const watches = Array.from({ length: 20 }, (_, i) => client.watch(`k${i}`, { signal }));
    expect(getEventListeners(signal, "abort").length).to.equal(1);
    await Promise.all(puts);
    for (const watch of watches) watch.close();
    expect(getEventListeners(signal, "abort")).to.deep.equal([]);
  });

  it("rejects connect() with the signal's reason", async () => {
    const hole = await blackHole();
    const controller = new AbortController();
    const connecting = reason(connect({ endpoints: [hole.address], signal: controller.signal }));
    await until("it is dialling", () => hole.taken() > 0);
    controller.abort(new Error("enough"));
    expect(await connecting).to.equal(controller.signal.reason);
    expect(await reason(connect({ endpoints: [hole.address], signal: controller.signal }))).to.equal(
      controller.signal.reason,
    );
  });
});
