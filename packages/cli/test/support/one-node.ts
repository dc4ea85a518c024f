import { join } from "node:path";
import { freePorts, parseNodeOptions, startNode, startTestCluster } from "@raftkv/node";
import type { RunningNode, TestCluster } from "@raftkv/node";
import { probeReady } from "../../dist/cluster/probe.js";
import { waitUntil } from "../../dist/cluster/wait.js";

const START_LIMIT_MS = 40_000;

/** How to start a cluster of one node in the folder `d`. */
export interface OneNodePlan {
  /** The arguments of the command. */
  readonly start: string[];
  readonly endpoint: string;
  /** Starts the same node in this process, for what a test only prepares. Resolves when it serves. */
  readonly startHere: (cwd: string) => Promise<RunningNode>;
}

/** Its ports are given to nobody else. */
export async function oneNodeArguments(walSegmentBytes = "1MiB"): Promise<OneNodePlan> {
  const [endpoint = "", peer = ""] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
  const initialCluster = `n1=${peer}`;
  const start = ["node", "start", "--name", "n1", "--data-dir", "d", "--init", "--listen-client", endpoint];
  start.push("--listen-peer", peer, "--initial-cluster", initialCluster);
  start.push("--wal-segment-bytes", walSegmentBytes);
  const startHere = async (cwd: string): Promise<RunningNode> => {
    const place = { dataDir: join(cwd, "d"), listenClient: endpoint, listenPeer: peer, initialCluster };
    const raw = { name: "n1", init: true, ...place, walSegmentBytes, logLevel: "silent" };
    const node = await startNode(parseNodeOptions(raw, {}));
    const serves = async (): Promise<boolean> => (await probeReady(endpoint, 5_000)).ok;
    if (await waitUntil(serves, { limitMs: START_LIMIT_MS, everyMs: 100 })) return node;
    await node.close();
    throw new Error(`the node does not serve within ${START_LIMIT_MS} ms`);
  };
  return { start, endpoint, startHere };
}

/** A cluster of one node in this process, for all tests of the surrounding suite. */
export function oneNode(): { readonly endpoint: string } {
  const node = { endpoint: "" };
  let cluster: TestCluster | null = null;
  before(async () => {
    cluster = await startTestCluster({ nodes: 1, timeoutMs: START_LIMIT_MS });
    node.endpoint = cluster.endpoint("n1");
  });
  after(() => cluster?.close());
  return node;
}
