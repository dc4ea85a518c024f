import { until } from "@raftkv/kit";
import { pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";

/** Turns authentication on. Ann may read the key "k", and her client reaches only one follower. */
async function annAtFollower(cluster: SimulatedCluster) {
  const { name: leader } = await cluster.leader();
  const [follower = "", other = ""] = cluster.names.filter((name) => name !== leader);
  const root = await cluster.connect({ endpoints: [cluster.endpoint(leader)], user: "root", password: "r" });
  await root.auth.addUser("root", "r");
  await root.auth.grant("root", "root");
  await root.auth.addUser("ann", "a");
  await root.auth.addRole("reader");
  await root.auth.allow("reader", "read", "k");
  await root.auth.grant("ann", "reader");
  await root.auth.enable({ force: true });
  await cluster.settled();
  const ann = await cluster.connect({ endpoints: [cluster.endpoint(follower)], user: "ann", password: "a" });
  return { ann, follower, leader, other, root };
}

describe("a watch that began after its permission was granted (A2)", () => {
  it("is not denied by a member that has no leader and has missed the grant @ci", () =>
    simulate({}, async (cluster) => {
      const { ann, follower, leader, other, root } = await annAtFollower(cluster);
      const cuts = [leader, other].map((from) => cluster.cut(from, follower));
      await until("the follower has no leader", async () => (await cluster.status(follower)).leader === null);
      await root.auth.allow("reader", "read", "new");
      const { revision } = await root.put("new", "");
      for (const to of [leader, other]) cuts.push(cluster.cut("driver", to));
      // The client leaves the nodes that have fallen silent, so only the follower can answer.
      await pause(5_000);
      const watch = ann.watch("new", { fromRevision: revision });
      await pause(1_000);
      expect(watch.endReason).to.equal(null);
      for (const end of cuts) end();
      expect((await watch[Symbol.asyncIterator]().next()).value).to.include({ revision });
    }));

  it("outlives an earlier revocation that its member applies late", () =>
    simulate({ settings: { electionTimeoutMs: 2_000 } }, async (cluster) => {
      const { ann, follower, leader, root } = await annAtFollower(cluster);
      const [from, to] = [cluster.machine(leader), cluster.machine(follower)];
      cluster.world.network.impair({ from, to, lane: null, delayMs: 800 });
      await root.auth.revoke("ann", "reader");
      await pause(400);
      await root.auth.grant("ann", "reader");
      const { revision } = await root.put("k", "");
      const watch = ann.watch("k", { fromRevision: revision });
      expect(await watch.started).to.be.below(revision);
      expect((await watch[Symbol.asyncIterator]().next()).value).to.include({ revision });
    }));
});
