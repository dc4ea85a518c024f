/** The package `raftkv` has this as `raftkv/node`: all of `@raftkv/node`, with nodes that serve etcd's API unless `etcdApi` is `off`. */
import * as plain from "@raftkv/node";
import type { NodeOptions, NodeParts, RunningNode, TestCluster, TestClusterOptions } from "@raftkv/node";
import { etcdApi } from "./api/etcd-api.js";

export * from "@raftkv/node";

/** As `runNode` of `@raftkv/node`. */
export function runNode(options: NodeOptions, parts: NodeParts = {}): Promise<never> {
  return plain.runNode(options, { lendTo: etcdApi, ...parts });
}

/** Starts a node in this process. Without options it is a cluster of its own for a test, in a temporary directory. */
export function startNode(options?: NodeOptions, parts: NodeParts = {}): Promise<RunningNode> {
  return plain.startNode(options, { lendTo: etcdApi, ...parts });
}

/** Starts a cluster in this process, for a test; resolves when it has a leader. */
export function startTestCluster(options?: TestClusterOptions): Promise<TestCluster> {
  return plain.startTestCluster(options, { lendTo: etcdApi });
}
