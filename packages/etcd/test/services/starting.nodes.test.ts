import { Socket } from "node:net";
import { expect } from "chai";
import { GrpcClient, KV, Watch } from "@raftkv/etcd";
import { PATIENT, closeWithTest } from "@raftkv/kit";
import { planCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { etcdApi } from "../../dist/api/etcd-api.js";
import { EarlyConnections } from "../../dist/grpc/early-connections.js";
import { bytes, failureOf } from "../support/served.js";

describe("a node of etcd's API whose cluster has not formed", () => {
  let nodes: LocalNodes;
  let client: GrpcClient;

  async function startFirstOfTwo(requestTimeoutMs: number): Promise<void> {
    nodes = await planCluster({ nodes: 2, settings: { requestTimeoutMs }, parts: { protocols: [etcdApi] } });

    await nodes.launch("n1");
    client = closeWithTest(new GrpcClient(`http://${nodes.endpoint("n1")}`));
  }

  it("lets a call wait until it serves", async () => {
    await startFirstOfTwo(PATIENT.requestTimeoutMs);
    const put = failureOf(client.call(KV.Put, { key: bytes("early") }));
    // The page comes over a later connection, so the node has seen the call's by then.
    await (await fetch(`http://${nodes.endpoint("n1")}/version`)).text();
    await nodes.launch("n2");
    expect(await put).to.equal("0: it succeeded");
  });

  it("says why it does not serve once the wait is over, and not in the words that end a watch of clientv3", async () => {
    await startFirstOfTwo(10);
    expect(await failureOf(client.call(KV.Put, { key: bytes("early") }))).to.equal(
      "14: etcdserver: no leader",
    );
    const watch = client.open(Watch.Watch);
    watch.send({ create_request: { key: bytes("early") } });
    expect(await failureOf(watch.next())).to.match(/^14: raftkv: .*formed/);
  });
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
