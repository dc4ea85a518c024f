import { nodeDirectory } from "./directory.js";
import type { ClusterNode, ClusterState } from "./directory.js";
import { nodeProcessState, sendSignal } from "./process.js";
import type { NodeProcessState } from "./process.js";
import { waitUntil } from "./wait.js";

function stateOf(directory: string, { identity, name, pid }: ClusterNode): NodeProcessState {
  return pid === null ? "gone" : nodeProcessState(pid, nodeDirectory(directory, name), identity);
}

export function isRunning(directory: string, node: ClusterNode): boolean {
  return stateOf(directory, node) === "running";
}

export function runningNodes(directory: string, state: ClusterState): readonly ClusterNode[] {
  return state.nodes.filter((node) => isRunning(directory, node));
}

/** Waits for the nodes to exit and release their ports. Returns the nodes that remain after `limitMs`. */
export async function waitUntilGone(
  directory: string,
  nodes: readonly ClusterNode[],
  limitMs: number,
): Promise<readonly ClusterNode[]> {
  let left = nodes;
  await waitUntil(
    () => {
      left = left.filter((node) => stateOf(directory, node) !== "gone");
      return left.length === 0;
    },
    { limitMs },
  );
  return left;
}

/** Signals the node if it is running. SIGCONT follows SIGTERM and SIGINT, so that a paused node handles them. */
export function signalNode(directory: string, node: ClusterNode, signal: NodeJS.Signals): boolean {
  if (node.pid === null || !isRunning(directory, node)) return false;
  sendSignal(node.pid, signal);
  if (signal === "SIGTERM" || signal === "SIGINT") sendSignal(node.pid, "SIGCONT");
  return true;
}
