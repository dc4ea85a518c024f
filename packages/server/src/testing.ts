// This module is `raftkv/testing`. It starts nodes in the process of a program's tests.
export { startLinkedCluster } from "./linked-cluster.js";
export type { LinkedCluster, TestLink } from "./linked-cluster.js";
export { freePorts } from "@raftkv/node";
export { startNode, startTestCluster } from "./node.js";
export type { RunningNode, TestCluster, TestClusterOptions } from "./node.js";
