import { until } from "@raftkv/kit";
import { simulate } from "@raftkv/kit/sim";
import { expect } from "chai";
import { bytes, etcdOf, failureOf, simulatedClient } from "../support/served.js";

/** The metadata with which a client requires a leader, as clientv3's `WithRequireLeader` sends it. */
const HASLEADER = { metadata: { hasleader: "true" } };
const NO_LEADER = "14: etcdserver: no leader";

describe("etcd's API at the only surviving member of three (E4)", () => {
  it("ends a stream that requires a leader once there is none, and keeps other streams open @ci", () =>
    simulate({}, async (cluster) => {
      const { KV, Maintenance, Watch } = etcdOf(cluster);
      const client = simulatedClient(cluster, "n1");
      const create = { create_request: { key: bytes("w") } };
      const [wanting, other] = [client.open(Watch.Watch, HASLEADER), client.open(Watch.Watch)];
      for (const stream of [wanting, other]) {
        stream.send(create);
        await stream.next();
      }
      for (const name of cluster.others("n1")) cluster.kill(name);
      expect(await failureOf(wanting.next())).to.equal(NO_LEADER);
      expect((await client.call(Maintenance.Status, {})).leader).to.equal(0);
      expect(await failureOf(client.call(KV.Put, { key: bytes("w") }, HASLEADER))).to.equal(NO_LEADER);
      expect(await failureOf(client.call(Maintenance.MoveLeader, { targetID: 1 }))).to.equal(
        "9: etcdserver: not leader",
      );
      other.send(create);
      expect(await other.next()).to.include({ created: true, watch_id: 1 });
    }));

  it("is alive and not ready after a planned stop of the two others", () =>
    simulate({}, async (cluster, { name: leader }) => {
      const { KV, Maintenance } = etcdOf(cluster);
      const [last = "", other = ""] = cluster.others(leader);
      const client = simulatedClient(cluster, last);
      await cluster.stop(other);
      await cluster.stop(leader);
      await until("no leader is known", async () => (await client.call(Maintenance.Status, {})).leader === 0);
      expect(await failureOf(client.call(KV.Put, { key: bytes("k") }, HASLEADER))).to.equal(NO_LEADER);
      const { status, text } = await cluster.page(last, "/readyz");
      expect(status).to.equal(503);
      expect(text).to.include("[-]linearizable_read failed: RAFT NO LEADER\n");
      const ready = ["/serializable_read", "?exclude=linearizable_read", "?serializable=true"].map(
        (rest) => `/readyz${rest}`,
      );
      for (const path of ["/livez", ...ready])
        expect((await cluster.page(last, path)).status, path).to.equal(200);
    }));
});
