import { keepSocketsGoing } from "@raftkv/base/timers";
import { startNode as start } from "../start-node.js";
import type { StartOptions } from "../settings/given-options.js";
import type { NodeParts, RunningNode } from "../running-node.js";
import { startTestCluster } from "./test-cluster.js";

/**
 * Starts a node in this process, with options from `parseNodeOptions`. Without options, it starts a single-node test
 * cluster in a temporary directory and waits for a leader. `close()` and `kill()` then remove that directory.
 * @throws an error with a `code`, which `exitCodeOf` maps to an exit status. Nothing is left open in that case.
 */
export async function startNode(options?: StartOptions, parts: NodeParts = {}): Promise<RunningNode> {
  keepSocketsGoing();
  if (options !== undefined) return start(options, parts);
  const cluster = await startTestCluster({ nodes: 1 }, parts);
  const [name = ""] = cluster.names;
  const node = cluster.node(name);
  if (node === null) throw new Error("the test cluster's only node is not running");
  return {
    name,
    endpoint: node.endpoint,
    ended: node.ended,
    status: (asked) => node.status(asked),
    close: () => cluster.close(),
    async kill() {
      await node.kill();
      await cluster.close();
    },
  };
}
