import type { Cluster } from "./cluster.js";
import { LocalNodes } from "./local-nodes.js";
import type { LocalNodesOptions } from "./local-nodes.js";
import { NodeProcesses } from "./node-processes.js";
import type { NodeProcessesOptions } from "./node-processes.js";

/** These options run nodes as in production: separate processes, data on disk, and default settings. */
export const AS_DEPLOYED = { processes: true, disk: true, patient: false } as const;

/** Assigns addresses and directories to the nodes, but does not start them. */
export function planCluster(options: NodeProcessesOptions): Promise<NodeProcesses>;
export function planCluster(options?: LocalNodesOptions): Promise<LocalNodes>;
export function planCluster(options: LocalNodesOptions | NodeProcessesOptions = {}): Promise<Cluster> {
  return plan(options);
}

/**
 * Starts a cluster, in this process or as `processes`. Resolves when every node has applied the leader's log, including
 * the entries that a new cluster writes by itself. Nothing is left open if the start fails.
 */
export function startCluster(options: NodeProcessesOptions): Promise<NodeProcesses>;
export function startCluster(options?: LocalNodesOptions): Promise<LocalNodes>;
export async function startCluster(options: LocalNodesOptions | NodeProcessesOptions = {}): Promise<Cluster> {
  const cluster = await plan(options);
  try {
    await cluster.start();
  } catch (error) {
    await cluster.close();
    throw error;
  }
  return cluster;
}

function plan(options: LocalNodesOptions | NodeProcessesOptions): Promise<Cluster> {
  return options.processes === true ? NodeProcesses.plan(options) : LocalNodes.plan(options);
}
