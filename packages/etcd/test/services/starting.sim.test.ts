import { Socket } from "node:net";
import { expect } from "chai";
import type { GrpcClient } from "@raftkv/etcd";
import { until } from "@raftkv/kit";
import { pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { EarlyConnections } from "../../dist/grpc/early-connections.js";
import { bytes, etcdOf, failureOf, simulatedClient } from "../support/served.js";

/** Empties the disks, starts only n1, and returns a client of it. */
async function startFirstAnew(cluster: SimulatedCluster): Promise<GrpcClient> {
  for (const name of cluster.names) cluster.wipe(name);
  cluster.launch("n1");
  await until("n1 listens", () => cluster.running.includes("n1"));
  return simulatedClient(cluster, "n1");
}

describe("etcd's API at a node whose cluster has not formed", () => {
  it("delays a call until the cluster has formed", () =>
    simulate({ nodes: 2 }, async (cluster) => {
      const { KV } = etcdOf(cluster);
      const put = failureOf((await startFirstAnew(cluster)).call(KV.Put, { key: bytes("early") }));
      await pause(1_000);
      cluster.launch("n2");
      expect(await put).to.equal("0: it succeeded");
    }));

  it("fails calls after the wait, and avoids the no-leader text for a watch, which clientv3 would end", () =>
    simulate({ nodes: 2 }, async (cluster) => {
      const { KV, Watch } = etcdOf(cluster);
      const client = await startFirstAnew(cluster);
      expect(await failureOf(client.call(KV.Put, { key: bytes("early") }))).to.equal(
        "14: etcdserver: no leader",
      );
      const watch = client.open(Watch.Watch);
      watch.send({ create_request: { key: bytes("early") } });
      expect(await failureOf(watch.next())).to.match(/^14: raftkv: .*formed/);
    }));
});

describe("etcd's Status at a member that has just restarted (S3)", () => {
  it("shows no older revision than before", () =>
    simulate({}, async (cluster, { name }) => {
      const { Maintenance } = etcdOf(cluster);
      const [follower = ""] = cluster.others(name);
      const { revision } = await (await cluster.connect()).put("k", "v");
      await cluster.settled();
      cluster.kill(follower);
      // A new leader tells the commit index only after an append has shown that the logs match.
      await cluster.stop(name);
      await cluster.start(name);
      const mend = cluster.cut((await cluster.leader()).name, follower, "bulk");
      cluster.launch(follower);
      await until("it follows", async () => (await cluster.status(follower)).leader !== null);
      const status = simulatedClient(cluster, follower).call(Maintenance.Status, {});
      await pause(200);
      mend();
      expect((await status).header?.revision).to.equal(revision);
    }));
});

describe("EarlyConnections, given a connection that arrived while the node was starting", () => {
  /** Runs the ticks, and returns after each one whether the connection has been served. */
  function servedAfter(ticks: readonly (readonly [nowMs: number, leader: object | null])[]): boolean[] {
    const early = new EarlyConnections({ electionTimeoutMs: 100, requestTimeoutMs: 50_000 });
    const socket = new Socket();
    let isServed = false;
    early.whenStarted(socket, () => (isServed = true));
    const seen = ticks.map(([nowMs, leader]) => {
      early.tick(nowMs, { leader });
      return isServed;
    });
    socket.destroy();
    return seen;
  }

  it("serves it once a leader is known", () => {
    expect(
      servedAfter([
        [1_000, null],
        [1_010, {}],
      ]),
    ).to.deep.equal([false, true]);
  });

  it("serves it without a leader after three election timeouts", () => {
    expect(
      servedAfter([
        [1_000, null],
        [1_299, null],
        [1_300, null],
      ]),
    ).to.deep.equal([false, false, true]);
  });
});
