import { until } from "@raftkv/kit";
import { pause, simulate } from "@raftkv/kit/sim";
import { Op, REPLY_ERROR, getRequest, putRequest } from "@raftkv/protocol";
import { expect } from "chai";
import { ask, askSettled, expectEqual, putMany } from "./support/simulated.js";

const KEY = Buffer.from("k");
const put = (value: string, deadlineMs = 0) => putRequest(1, deadlineMs, KEY, Buffer.from(value));
const get = (linearizable: boolean) => getRequest(1, 0, KEY, linearizable);

describe("a three-node cluster whose nodes stop and restart", () => {
  it("keeps serving without one node, which catches up when it returns", () =>
    simulate({}, async (cluster, { name, revision }) => {
      const [follower = ""] = cluster.others(name);
      await cluster.stop(follower);
      await putMany(cluster, 50);
      cluster.launch(follower);
      await expectEqual(cluster, revision + 50);
    }));

  it("keeps what was acknowledged when all nodes stop and start again", () =>
    simulate({}, async (cluster, { name, revision }) => {
      for (const value of ["v", "w"]) await ask(cluster, name, put(value));
      for (const each of cluster.names) await cluster.stop(each);
      await cluster.start();
      expect(await askSettled(cluster, get(true))).to.deep.include({
        value: Buffer.from("w"),
        createRevision: revision + 1,
        modRevision: revision + 2,
        version: 2,
      });
    }));

  it("fails writes and linearizable reads without a majority, but serves serializable reads (C1)", () =>
    simulate({}, async (cluster, { name }) => {
      for (const other of cluster.others(name)) await cluster.stop(other);
      const startMs = cluster.world.nowMs;
      expect(await ask(cluster, name, put("v", 300))).to.include({
        op: REPLY_ERROR,
        code: "OUTCOME_UNKNOWN",
      });
      expect(cluster.world.nowMs - startMs).to.be.below(400);
      expect(await ask(cluster, name, get(true))).to.include({ op: REPLY_ERROR, code: "UNAVAILABLE" });
      expect(await ask(cluster, name, put("w")), "it has stepped down").to.include({
        op: REPLY_ERROR,
        code: "UNAVAILABLE",
      });
      expect(await ask(cluster, name, get(false))).to.include({ op: Op.get, value: null });
    }));

  it("makes a linearizable read wait on a lagging follower, but not a serializable one (R18)", () =>
    simulate({}, async (cluster, { name }) => {
      const [follower = ""] = cluster.others(name);
      await cluster.settled();
      cluster.kill(follower);
      await putMany(cluster, 400, 1_000);
      await ask(cluster, name, put("last"));
      const mend = cluster.cut(name, follower, "bulk");
      cluster.launch(follower);
      await until("it follows", async () => (await cluster.status(follower)).leader === name);
      await until(
        "it has applied its own log (C30)",
        async () => (await cluster.status(follower)).appliedIndex > 0,
      );
      let isAnswered = false;
      const latest = ask(cluster, follower, get(true)).finally(() => (isAnswered = true));
      expect(await ask(cluster, follower, get(false))).to.include({ op: Op.get, value: null });
      await pause(1_000);
      expect(isAnswered).to.equal(false);
      mend();
      expect(await latest).to.deep.include({ value: Buffer.from("last") });
    }));
});
