import type { Client } from "@raftkv/client";
import type { Random } from "@raftkv/kit";
import { pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";
import type { ClientAddress } from "../../../dist/net/client-address.js";
import type { ProtocolHandler } from "../../../dist/net/protocol-handler.js";
import type { Scheduler } from "../../../dist/scheduling/scheduler.js";

const STEPS = 120;
/** Every request has met its deadline after this time. */
const SETTLE_MS = 12_000;

/** Restarts the nodes with one more protocol, since a protocol's host has the node's scheduler. */
async function schedulersOf(cluster: SimulatedCluster): Promise<Scheduler[]> {
  const schedulers: Scheduler[] = [];
  const handler: ProtocolHandler = {
    isCall: ({ url }) => url === "/scheduler",
    call(_request, response, host) {
      schedulers.push((host as ClientAddress).scheduler);
      response.end();
    },
  };
  cluster.parts = { protocols: [() => ({ handler }), cluster.product.etcdApi] };
  for (const name of cluster.names) cluster.kill(name);
  await cluster.start();
  for (const name of cluster.names) await cluster.page(name, "/scheduler");
  expect(schedulers).to.have.length(cluster.names.length);
  return schedulers;
}

function nonZero({ counters, payloads, reads, requests }: Scheduler): string[] {
  const counts = { ...counters.totals, waiting: payloads.waiting + reads.waiting + requests.waiting };
  return Object.entries(counts).flatMap(([name, count]) => (count === 0 ? [] : name));
}

/** Sends a burst of one kind of request, which may be cancelled or run out of time. */
function burst(cluster: SimulatedCluster, client: Client, random: Random): Promise<unknown> {
  const stop = new AbortController();
  if (random.chance(0.3)) void pause(random.below(20)).then(() => stop.abort());
  const options = { signal: stop.signal, timeoutMs: random.pick([5, 100, 3_000]) };
  const [key, node] = [`k/${random.below(4)}`, random.pick(cluster.names)];
  const value = "v".repeat(random.pick([4, 2_000, 140_000]));
  const etcd = (path: string, body: object) =>
    cluster.request(node, `POST /v3/${path}`, {}, JSON.stringify(body));
  const [countMax, send] = random.pick<[number, () => Promise<unknown>]>([
    [150, () => client.put("small", "", options)],
    [6, () => client.put(key, value, options)],
    [12, () => client.get(key, options)],
    [12, () => client.getRange({ prefix: "k/" }, options)],
    [3, () => client.watch(key, { signal: stop.signal }).started],
    [3, () => cluster.request(node, `PUT /kv/${key}`, {}, value)],
    [3, () => cluster.page(node, `/kv/${key}`)],
    [3, () => etcd("kv/put", { key: btoa(key), value })],
    [3, () => etcd("kv/range", { key: btoa("k/"), range_end: btoa("k0") })],
    [3, () => etcd("lease/leases", {})],
  ]);
  return Promise.allSettled(Array.from({ length: random.between(1, countMax) }, send)).then(() =>
    stop.abort(),
  );
}

describe("the scheduler's counters (C5)", () => {
  it("are zero after random requests, cancellations and lost connections, while the clients stay connected", () =>
    simulate({ settings: { maxInflightBytes: "64KiB", maxInflightRequests: 64 } }, async (cluster) => {
      const schedulers = await schedulersOf(cluster);
      const { network, random } = cluster.world;
      const clients = await Promise.all([1, 2, 3, 4].map(() => cluster.connect()));
      const seen = new Set<string>();
      for (let step = 0; step < STEPS; step += 1) {
        void burst(cluster, random.pick(clients), random);
        if (random.chance(0.05)) void pause(50).then(cluster.holdLog(...cluster.names));
        await pause(random.magnitude(1, 30));
        for (const name of schedulers.flatMap(nonZero)) seen.add(name);
        if (!random.chance(0.15)) continue;
        for (const socket of network.sockets)
          if (socket.owner === cluster.driver && random.chance(0.3)) socket.destroy();
      }
      await pause(SETTLE_MS);
      expect([...seen]).to.include.members(["heavyClients", "heavyRequests", "heavyBytes", "waiting"]);
      expect(schedulers.flatMap(nonZero)).to.deep.equal([]);
    }));
});
