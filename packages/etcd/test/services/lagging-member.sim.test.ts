import { until } from "@raftkv/kit";
import { pause, simulate } from "@raftkv/kit/sim";
import { expect } from "chai";
import { bytes, etcdOf, failureOf, simulatedClient } from "../support/served.js";

const BEHIND = "14: raftkv: this node is behind its leader, and may not know the latest permissions";

// Cutting the "bulk" connection from the leader stops log entries, while heartbeats still arrive.
describe("etcd's API at a follower that gets heartbeats but no entries", () => {
  it("starts a watch after the writes that the follower acknowledged before it was killed (C10) @ci", () =>
    simulate({}, async (cluster, { name: leader }) => {
      const { KV, Watch } = etcdOf(cluster);
      const [follower = ""] = cluster.others(leader);
      const key = bytes("restarted");
      const resumeEntries = cluster.cut(leader, follower, "bulk");
      const before = await simulatedClient(cluster, follower).call(KV.Put, { key, value: bytes("old") });
      cluster.kill(follower);
      cluster.launch(follower);
      await until("it follows", async () => (await cluster.status(follower)).leader);
      const stream = simulatedClient(cluster, follower).open(Watch.Watch);
      stream.send({ create_request: { key } });
      stream.send({ create_request: { key: bytes("other"), start_revision: 1 } });
      await pause(500);
      resumeEntries();
      for (const watch_id of [0, 1]) {
        const created = await stream.next();
        expect(created).to.include({ created: true, watch_id });
        expect(created?.header?.revision).to.equal(before.header?.revision);
      }
      await simulatedClient(cluster, leader).call(KV.Put, { key, value: bytes("new") });
      expect((await stream.next())?.events.map(({ kv }) => String(kv?.value))).to.deep.equal(["new"]);
    }));

  it("answers UNAVAILABLE instead of denying a permission that may have been granted meanwhile (A2)", () =>
    simulate({}, async (cluster, { name: leader }) => {
      const { Auth, Watch } = etcdOf(cluster);
      const [follower = ""] = cluster.others(leader);
      const [current, lagging] = [simulatedClient(cluster, leader), simulatedClient(cluster, follower)];
      const login = async (name: string) => {
        const { token } = await current.call(Auth.Authenticate, { name, password: "secret" });
        return { metadata: { token } };
      };
      for (const name of ["root", "ann"]) await current.call(Auth.UserAdd, { name, password: "secret" });
      await current.call(Auth.UserGrantRole, { user: "root", role: "root" });
      await current.call(Auth.AuthEnable, {});
      const [root, ann] = [await login("root"), await login("ann")];
      await cluster.settled();
      const watch = async (): Promise<void> => {
        const stream = lagging.open(Watch.Watch, ann);
        stream.send({ create_request: { key: bytes("k") } });
        expect(await stream.next()).to.include({ created: true, canceled: false });
        stream.cancel();
      };
      const asked = () => Promise.all([failureOf(watch()), failureOf(lagging.call(Auth.UserList, {}, ann))]);
      const resumeEntries = cluster.cut(leader, follower, "bulk");
      await current.call(Auth.UserGrantRole, { user: "ann", role: "root" }, root);
      expect(await asked()).to.deep.equal([BEHIND, BEHIND]);
      resumeEntries();
      await cluster.settled();
      expect(await asked()).to.deep.equal(["0: it succeeded", "0: it succeeded"]);
    }));
});
