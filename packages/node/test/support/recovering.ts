// The steps of a recovery in a simulated cluster.
import { until } from "@raftkv/kit";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { SLOWLY } from "./auto-cluster.js";

const QUIET = { onSurvey: () => undefined, onProgress: () => undefined };
const PLAIN = { environment: {}, force: false, withoutBackup: false, logFrom: null };

/** Recovers on a stopped node, and returns the new cluster's id once that node serves. */
export async function recover(
  cluster: SimulatedCluster,
  name: string,
  more: { drill?: boolean } = {},
): Promise<string> {
  const { record } = await cluster.onMachine(name, (options) =>
    cluster.product.recover({ ...PLAIN, options, ...more }, QUIET),
  );
  cluster.launch(name);
  await until(
    `${name} serves`,
    async () =>
      more.drill ? (await cluster.page(name, "/ready")).status === 200 : put(cluster, name, "recovered"),
    SLOWLY,
  );
  return record.clusterId ?? "";
}

export async function rejoin(cluster: SimulatedCluster, name: string, id: string): Promise<void> {
  await cluster.onMachine(name, (options) => cluster.product.rejoin(options, id));
  cluster.launch(name);
  await until(`${name} votes`, async () => (await cluster.page(name, "/voting")).status === 200, SLOWLY);
}

/** Writes over HTTP, which knows no cluster id, and returns whether the write was acknowledged. */
export function put(cluster: SimulatedCluster, name: string, key: string): Promise<boolean> {
  return cluster.request(name, `PUT /kv/${key}`, {}, "value").then(
    ({ status }) => status < 300,
    () => false,
  );
}

/** Lets nodes end with RECOVERED, and returns a function that waits for such an end and gives its message. */
export function allowStops(cluster: SimulatedCluster): (name: string) => Promise<string> {
  const messages = new Map<string, string>();
  cluster.onFailed = (name, error) => {
    const { code, message } = error as NodeJS.ErrnoException;
    if (code === "RECOVERED") messages.set(name, message);
    else cluster.world.fail(error);
  };
  return (name) => until(`${name} stops`, () => messages.get(name) ?? null, SLOWLY);
}

export function isolate(cluster: SimulatedCluster, name: string): () => void {
  const mends = cluster.others(name).flatMap((other) => [cluster.cut(name, other), cluster.cut(other, name)]);
  return () => mends.forEach((mend) => mend());
}
