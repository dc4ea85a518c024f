import { until } from "@raftkv/kit";
import { AS_DEPLOYED, startCluster } from "@raftkv/kit/cluster";
import { EtcdProcesses } from "@raftkv/kit/harness/etcd-processes";

/** A three-member cluster of either etcd or raftkv. */
export interface Cluster {
  readonly endpoints: readonly string[];
  kill(endpoint: string): Promise<unknown>;
  stop(): Promise<unknown>;
}

export async function startEtcd(program: string): Promise<Cluster> {
  const etcd = await EtcdProcesses.start(program, 3);
  return { endpoints: etcd.endpoints, kill: (endpoint) => etcd.kill(endpoint), stop: () => etcd.stop() };
}

export async function startRaftkv(): Promise<Cluster> {
  // This matches etcd's default election timeout.
  const nodes = await startCluster({ ...AS_DEPLOYED, nodes: 3, env: { RAFTKV_ELECTION_TIMEOUT_MS: "1000" } });
  return {
    endpoints: nodes.endpoints,
    kill: (endpoint) => nodes.kill(nodes.names[nodes.endpoints.indexOf(endpoint)] as string),
    stop: () => nodes.close(),
  };
}

async function post(endpoint: string, path: string, body: string): Promise<unknown> {
  const request = { method: "POST", body, signal: AbortSignal.timeout(10_000) };
  const response = await fetch(`http://${endpoint}/v3/${path}`, request);
  if (!response.ok) throw new Error(`${endpoint}: ${await response.text()}`);
  return response.json();
}

/** Waits until all these members serve requests and one of them leads. Returns the leader's endpoint. */
export function leaderAmong(endpoints: readonly string[]): Promise<string> {
  const look = async (): Promise<string | null> => {
    let leading: string | null = null;
    for (const endpoint of endpoints) {
      await post(endpoint, "kv/range", '{"key":"YQ=="}');
      const status = await post(endpoint, "maintenance/status", "{}");
      const { header, leader } = status as { header: { member_id: string }; leader?: string };
      if (header.member_id === leader) leading = endpoint;
    }
    return leading;
  };
  return until("a leader", look, { limitMs: 120_000, everyMs: 100 });
}
