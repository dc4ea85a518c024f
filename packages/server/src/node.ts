// This module is `raftkv/node`. It adds etcd's API and the console to the protocols that a node serves.
// oxlint-disable-next-line import/no-unassigned-import -- on an unsupported machine, this throws a clearer error than LevelDB
import "@raftkv/node/internal/platform";
import { consoleProtocol } from "@raftkv/console";
import { etcdApi } from "@raftkv/etcd";
import * as plain from "@raftkv/node";
import type { NodeParts, RunningNode, StartOptions, TestCluster, TestClusterOptions } from "@raftkv/node";

export { parseNodeOptions } from "@raftkv/node";
export type {
  NodeOptions,
  RawNodeOptions,
  RunningNode,
  StartOptions,
  TestCluster,
  TestClusterOptions,
} from "@raftkv/node";

/** Adds etcd's API and the console to the protocols in `parts`. */
function withProtocols(parts: NodeParts = {}): NodeParts {
  return { ...parts, protocols: [etcdApi, ...(parts.protocols ?? []), consoleProtocol] };
}

/** Runs a node as the only job of this process, until a signal or a failure stops the process. */
export function runNode(...[options, parts, parent]: Parameters<typeof plain.runNode>): Promise<never> {
  return plain.runNode(options, withProtocols(parts), parent);
}

/** Starts a node in this process. Without options it is a one-node cluster for a test, in a temporary directory. */
export function startNode(options?: StartOptions, parts?: NodeParts): Promise<RunningNode> {
  return plain.startNode(options, withProtocols(parts));
}

/** Starts a cluster for a test in this process, and resolves when it has a leader. */
export function startTestCluster(options?: TestClusterOptions): Promise<TestCluster> {
  return plain.startTestCluster(options, withProtocols());
}
