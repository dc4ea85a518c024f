// The leader's duties run beside loads that make one of them due after every commit. All times are virtual.
import type { Client } from "@raftkv/client";
import { pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";

const STEP_MS = 25;
const KEYS_PER_STEP = 50;
const LOAD_MS = 9_000;
/** Everything below is due after a second or two, and must be gone after this time. */
const GONE_MS = 4_500;

const LOADS: Record<string, (cluster: SimulatedCluster, client: Client, step: number) => Promise<unknown>> = {
  "leases that run out": async (_cluster, client) => (await client.lease({ ttlSeconds: 2 })).stop(),
  "keys that expire": ({ product }, client, step) => {
    const keys = Array.from({ length: KEYS_PER_STEP }, (_, at) => `seen/${step}/${at}`);
    return client
      .txn()
      .then(...keys.map((key) => product.client.put(key, "x", { ttlSeconds: 1 })))
      .commit();
  },
  "plain puts": (_cluster, client) => client.put("plain", "x"),
};

describe("the leader's duties under a steady load (F9)", () => {
  for (const roundTripMs of [0, 100])
    for (const [load, send] of Object.entries(LOADS))
      it(`all keep up beside ${load}, with ${roundTripMs} ms between the members`, () =>
        simulate({ settings: { historyKeepMs: 1_000 } }, async (cluster, { name }) => {
          const { network } = cluster.world;
          for (const from of cluster.machines.values())
            for (const to of cluster.machines.values())
              network.impair({ from, to, lane: null, delayMs: roundTripMs / 2 });
          const client = await cluster.connect({ endpoints: [cluster.endpoint(name)] });
          const stream = client.stream("events");
          await stream.create({ keepMs: 1_000 });
          const sent: Promise<unknown>[] = [];
          const loading = (async () => {
            for (; sent.length * STEP_MS < LOAD_MS; await pause(STEP_MS))
              sent.push(send(cluster, client, sent.length));
          })();
          await pause(LOAD_MS - GONE_MS);
          const lease = await client.lease({ ttlSeconds: 2 });
          lease.stop();
          const [{ revision }] = await Promise.all([
            client.put("probe/ttl", "x", { ttlSeconds: 1 }),
            client.put("probe/lease", "x", { lease: lease.id }),
            stream.append([{ body: "record" }]),
          ]);
          await loading;
          const [probes, { first, next }, floor] = await Promise.all([
            client.count({ prefix: "probe/" }),
            stream.info().then((info) => info ?? expect.fail("the stream is gone")),
            cluster.metric(name, "raftkv_store_compaction_floor"),
          ]);
          expect({ probes, records: next - first }).to.deep.equal({ probes: 0, records: 0 });
          expect(floor).to.be.at.least(revision);
          await Promise.all(sent);
        }));
});
