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

describe("a node of etcd's API whose cluster has not formed", () => {
  it("lets a call wait until it serves", () =>
    simulate({ nodes: 2 }, async (cluster) => {
      const { KV } = etcdOf(cluster);
      const put = failureOf((await startFirstAnew(cluster)).call(KV.Put, { key: bytes("early") }));
      await pause(1_000);
      cluster.launch("n2");
      expect(await put).to.equal("0: it succeeded");
    }));

  it("says why it does not serve once the wait is over, and not in the words that end a watch of clientv3", () =>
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

describe("a connection that came while its node started", () => {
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

  it("is served once a leader is known", () => {
    expect(
      servedAfter([
        [1_000, null],
        [1_010, {}],
      ]),
    ).to.deep.equal([false, true]);
  });

  it("is served without one after three election timeouts", () => {
    expect(
      servedAfter([
        [1_000, null],
        [1_299, null],
        [1_300, null],
      ]),
    ).to.deep.equal([false, false, true]);
  });
});
