import { statSync } from "node:fs";
import { requireCluster, updateCluster } from "../cluster-dir/directory.js";
import type { ClusterNode, ClusterState } from "../cluster-dir/directory.js";
import { isRunning, signalNode, waitUntilGone } from "../cluster-dir/running.js";

const KILL_LIMIT_MS = 5_000;

/** The names of nodes. `left` has those that still run even after SIGKILL. */
export interface StopResult {
  readonly stopped: readonly string[];
  /** The nodes that did not stop in time and were killed. */
  readonly killed: readonly string[];
  readonly left: readonly string[];
}

interface StoppedProcesses {
  readonly running: readonly ClusterNode[];
  readonly slow: readonly ClusterNode[];
  readonly left: readonly ClusterNode[];
}

const namesOf = (nodes: readonly ClusterNode[]): string[] => nodes.map((node) => node.name);

/** Stops nodes like `stopNodes`, but needs only their pids, so it works even if the cluster's directory was deleted. */
export async function stopProcesses(
  directory: string,
  nodes: readonly ClusterNode[],
  limitMs: number,
  onSlow: (names: readonly string[]) => void,
): Promise<StoppedProcesses> {
  const running = nodes.filter((node) => isRunning(directory, node));
  for (const node of running) signalNode(directory, node, "SIGTERM");
  const slow = await waitUntilGone(directory, running, limitMs);
  if (slow.length > 0) {
    onSlow(namesOf(slow));
    for (const node of slow) signalNode(directory, node, "SIGKILL");
  }
  return { running, slow, left: await waitUntilGone(directory, slow, KILL_LIMIT_MS) };
}

/**
 * Handles a failure to update the cluster file. If the disk is full or read-only and this user owns the directory,
 * returns the recorded state, so that the nodes can still be stopped. Otherwise rethrows `error`.
 */
function readUnwritable(directory: string, error: unknown): ClusterState {
  const { code = "" } = error as NodeJS.ErrnoException;
  if (!["EACCES", "EDQUOT", "EIO", "ENOSPC", "EROFS"].includes(code)) throw error;
  if (statSync(directory).uid !== process.getuid?.()) throw error;
  return requireCluster(directory);
}

/** Stops all nodes in parallel. Nodes that still run after `limitMs` are passed to `onSlow` and then killed. */
export async function stopNodes(
  directory: string,
  limitMs: number,
  onSlow: (names: readonly string[]) => void,
): Promise<StopResult> {
  const state = await updateCluster(directory, (current) => ({ ...current, stopRequested: true })).catch(
    (error: unknown) => readUnwritable(directory, error),
  );
  const { running, slow, left } = await stopProcesses(directory, state.nodes, limitMs, onSlow);
  const exitedPids = new Set(running.filter((node) => !left.includes(node)).map((node) => node.pid));
  // The pids of exited processes are cleared, because the system may reuse them.
  await updateCluster(directory, (current) => ({
    ...current,
    nodes: current.nodes.map((node) => (exitedPids.has(node.pid) ? { ...node, pid: null } : node)),
  })).catch((error: unknown) => readUnwritable(directory, error));
  const leftNames = namesOf(left);
  return {
    stopped: namesOf(running).filter((name) => !leftNames.includes(name)),
    killed: namesOf(slow).filter((name) => !leftNames.includes(name)),
    left: leftNames,
  };
}
