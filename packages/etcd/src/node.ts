// This 0.2.0 entry point re-exports `@raftkv/node` with etcd's API enabled. New programs use `raftkv/node`.
import * as plain from "@raftkv/node";
import type { NodeOptions, NodeParts, RunningNode, TestCluster, TestClusterOptions } from "@raftkv/node";
import { etcdApi } from "./etcd-api.js";

export * from "@raftkv/node";

export function runNode(options: NodeOptions, parts: NodeParts = {}): Promise<never> {
  return plain.runNode(options, { lendTo: etcdApi, ...parts });
}

export function startNode(options?: NodeOptions, parts: NodeParts = {}): Promise<RunningNode> {
  return plain.startNode(options, { lendTo: etcdApi, ...parts });
}

export function startTestCluster(options?: TestClusterOptions): Promise<TestCluster> {
  return plain.startTestCluster(options, { lendTo: etcdApi });
}
