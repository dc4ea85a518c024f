import { pause, simulate } from "@raftkv/kit/sim";
import { expect } from "chai";

const ONE_WAY_MS = 20;

describe("Client.get, while the leader's read rounds overlap (R18)", () => {
  it("is not confirmed by the answers to a round that began before it", () =>
    simulate({}, async (cluster, { name: leader }) => {
      const client = await cluster.connect();
      const followers = cluster.others(leader);
      for (const from of cluster.names.map((name) => cluster.machine(name)))
        for (const to of cluster.names.map((name) => cluster.machine(name)))
          if (from !== to) cluster.world.network.impair({ from, to, lane: null, delayMs: ONE_WAY_MS });
      // The leader overlaps rounds once it has seen a slow one.
      await client.put("key", "value");
      await client.get("key");

      // The first round reaches the followers, and the second does not.
      const answered: string[] = [];
      const first = client.get("key").then(() => answered.push("first"));
      await pause(1.5 * ONE_WAY_MS);
      const heals = followers.map((follower) => cluster.cut(leader, follower));
      const second = client.get("key").then(() => answered.push("second"));
      await pause(6 * ONE_WAY_MS);
      expect(answered).to.deep.equal(["first"]);

      for (const heal of heals) heal();
      await Promise.all([first, second]);
    }));
});
