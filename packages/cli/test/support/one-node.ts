import { join } from "node:path";
import { freePorts, parseNodeOptions, startNode } from "@raftkv/node";
import type { RawNodeOptions, RunningNode } from "@raftkv/node";
import { PATIENCE_MS, PATIENT, closeWithTest, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { probeReady } from "@raftkv/launcher";

/** How to start a cluster of one node in the folder `d`. */
export interface OneNodePlan {
  /** The arguments of the command. */
  readonly start: string[];
  readonly endpoint: string;
  /** Starts the same node in this process, for what a test only prepares. Resolves when it serves. */
  readonly startHere: (cwd: string) => Promise<RunningNode>;
}

/** Plans a node on ports that no other test gets. */
export async function oneNodeArguments(walSegmentBytes = "1MiB"): Promise<OneNodePlan> {
  const [endpoint = "", peer = ""] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
  const initialCluster = `n1=${peer}`;
  const start = ["node", "start", "--name", "n1", "--data-dir", "d", "--init", "--listen-client", endpoint];
  start.push("--listen-peer", peer, "--initial-cluster", initialCluster);
  start.push("--wal-segment-bytes", walSegmentBytes);
  const startHere = async (cwd: string): Promise<RunningNode> => {
    const place = { dataDir: join(cwd, "d"), listenClient: endpoint, listenPeer: peer, initialCluster };
    const raw = { ...PATIENT, name: "n1", init: true, ...place, walSegmentBytes, logLevel: "silent" };
    const node = await startNode(parseNodeOptions(raw, {}));
    closeWithTest(node);
    await until("the node serves", async () => (await probeReady(endpoint, PATIENCE_MS)).ok);
    return node;
  };
  return { start, endpoint, startHere };
}

/** A cluster of one node in this process, for all tests of the surrounding suite. */
export function oneNode(settings: RawNodeOptions = {}): { readonly endpoint: string } {
  const node = { endpoint: "" };
  before(async () => {
    node.endpoint = (await startCluster({ nodes: 1, settings })).endpoint("n1");
  });
  return node;
}
