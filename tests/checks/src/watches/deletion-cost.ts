import { connect, put } from "@raftkv/client";
import { GrpcClient, Watch } from "@raftkv/etcd";
import { metricOf } from "@raftkv/kit";
import { AS_DEPLOYED, startCluster } from "@raftkv/kit/cluster";

const VALUE = "v".repeat(1_000);
const PUTS_AT_ONCE = 500;
/** The lowest of several readings leaves out what the node did in the background. */
const READINGS = 3;

/** Returns the processor seconds that a node spends on sending one deletion to a watch with previous values. */
export async function deletionCost(keys: number): Promise<number> {
  const nodes = await startCluster({ ...AS_DEPLOYED, nodes: 1 });
  const endpoint = nodes.endpoint("n1");
  const client = await connect({ endpoints: [endpoint], timeoutMs: 120_000 });
  const etcd = new GrpcClient(`http://${endpoint}`);
  try {
    for (let at = 0; at < keys; at += PUTS_AT_ONCE) {
      const puts = Array.from({ length: Math.min(PUTS_AT_ONCE, keys - at) }, (_, i) =>
        put(`a/${at + i}`, VALUE),
      );
      await client
        .txn()
        .then(...puts)
        .commit();
    }
    const { revision: start_revision } = await client.delete({ prefix: "a/" });
    const range = { key: Buffer.from("a/"), range_end: Buffer.from("a0") };
    const costs: number[] = [];
    while (costs.length < READINGS) {
      const before = await metricOf(endpoint, "process_cpu_seconds_total");
      const stream = etcd.open(Watch.Watch);
      stream.send({ create_request: { ...range, start_revision, prev_kv: true, fragment: true } });
      let values = 0;
      for await (const { events } of stream)
        if ((values += events.filter(({ prev_kv }) => prev_kv !== null).length) === keys) break;
      if (values < keys) throw new Error(`the watch ended after ${values} of ${keys} deletions`);
      costs.push((await metricOf(endpoint, "process_cpu_seconds_total")) - before);
    }
    return Math.min(...costs);
  } finally {
    etcd.close();
    await client.close();
    await nodes.close();
  }
}
