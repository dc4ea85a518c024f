import { until } from "@raftkv/kit";
import { simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { Op, REPLY_ERROR, putRequest } from "@raftkv/protocol";
import { expect } from "chai";
import { RawClient } from "../../support/raw-client.js";
import { ask } from "../../support/simulated.js";

const VALUE = Buffer.alloc(40_000, "v");
const put = (id: number, deadlineMs: number) => putRequest(id, deadlineMs, Buffer.from("k"), VALUE);
/** The budget has room for one such put, and not for two. */
const SMALL_BUDGET = {
  settings: { appendInflightBytes: "1", maxKeyBytes: "16", maxValueBytes: "48KiB", maxFrameBytes: "64KiB" },
};

const gauge = (cluster: SimulatedCluster, leader: string, name: string) =>
  cluster.metric(leader, `raftkv_append_${name}`);
const untilGauge = (cluster: SimulatedCluster, leader: string, name: string, value: number) =>
  until(`${name} is ${value}`, async () => (await gauge(cluster, leader, name)) === value);

/** Sends a write that fills the budget and cannot be committed: the followers hear the leader, and sync nothing. */
async function fill(cluster: SimulatedCluster, leader: string) {
  const release = cluster.holdLog(...cluster.others(leader));
  const writer = await RawClient.greeted(cluster.endpoint(leader));
  const answer = writer.one(put(1, 0)).catch(() => null);
  await until("it is in flight", async () => (await gauge(cluster, leader, "inflight_bytes")) > VALUE.length);
  return { answer, release, writer };
}

describe("admission of writes by bytes (C2)", () => {
  it("raises too small a budget to the largest write's size, and admits waiting writes in order", () =>
    simulate(SMALL_BUDGET, async (cluster, { name, revision }) => {
      expect(await gauge(cluster, name, "inflight_bytes_limit")).to.be.within(65_536, 65_800);
      const ids = Array.from({ length: 200 }, (_, at) => at + 1);
      const client = await RawClient.greeted(cluster.endpoint(name));
      const replies = await client.ask(
        ids.map((id) => putRequest(id, 0, Buffer.from("k"), VALUE.subarray(0, 300))),
      );
      for (const id of ids)
        expect(replies.get(id), "first come first served").to.include({
          op: Op.put,
          revision: revision + id,
        });
      for (const each of ["inflight_bytes", "waiting"]) expect(await gauge(cluster, name, each)).to.equal(0);
    }));

  it("refuses a write that waits until its deadline with OVERLOADED and retryAfterMs", () =>
    simulate(SMALL_BUDGET, async (cluster, { name, revision }) => {
      const { answer, release } = await fill(cluster, name);
      const reply = await ask(cluster, name, put(2, 200));
      expect(reply).to.include({ op: REPLY_ERROR, code: "OVERLOADED", retryable: true });
      expect(reply).to.have.property("retryAfterMs").above(0);
      expect(await gauge(cluster, name, "waiting")).to.equal(0);
      expect(await gauge(cluster, name, "inflight_bytes")).to.be.above(VALUE.length);
      release();
      expect(await answer).to.include({ op: Op.put, revision: revision + 1 });
      await untilGauge(cluster, name, "inflight_bytes", 0);
    }));

  it("drops the waiting writes of a client that disconnects", () =>
    simulate(SMALL_BUDGET, async (cluster, { name, revision, term }) => {
      const { answer, release } = await fill(cluster, name);
      const leaves = await RawClient.greeted(cluster.endpoint(name));
      const abandoned = Promise.all([2, 3].map((id) => leaves.one(put(id, 60_000)))).catch(() => "cut");
      await untilGauge(cluster, name, "waiting", 2);
      leaves.close();
      await untilGauge(cluster, name, "waiting", 0);
      expect(await abandoned).to.equal("cut");
      expect(await cluster.leader(), "for no other reason").to.include({ name, term });
      release();
      expect(await answer).to.include({ op: Op.put, revision: revision + 1 });
      expect(await ask(cluster, name, put(4, 0))).to.include({ op: Op.put, revision: revision + 2 });
    }));

  it("counts a disconnected client's write against the budget until its outcome is known", () =>
    simulate(SMALL_BUDGET, async (cluster, { name }) => {
      const { release, writer } = await fill(cluster, name);
      writer.close();
      expect(await ask(cluster, name, put(2, 200))).to.include({ op: REPLY_ERROR, code: "OVERLOADED" });
      release();
      await untilGauge(cluster, name, "inflight_bytes", 0);
    }));

  it("refuses the waiting writes when the leader steps down, but not the write in flight (C1)", () =>
    simulate(SMALL_BUDGET, async (cluster, { name }) => {
      const { answer } = await fill(cluster, name);
      const waits = ask(cluster, name, put(2, 0));
      await untilGauge(cluster, name, "waiting", 1);
      for (const follower of cluster.others(name)) cluster.kill(follower);
      expect(await waits).to.include({ op: REPLY_ERROR, code: "UNAVAILABLE" });
      expect(await gauge(cluster, name, "inflight_bytes"), "the first write may still commit").to.be.above(
        VALUE.length,
      );
      await cluster.stop(name);
      expect(await answer).to.include({ op: REPLY_ERROR, code: "OUTCOME_UNKNOWN" });
    }));
});
