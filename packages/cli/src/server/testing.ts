// This module is `raftkv/testing`. It starts nodes in the process of a program's tests.
export { freePorts, startNode, startTestCluster } from "./node.js";
export type { RunningNode, TestCluster, TestClusterOptions } from "./node.js";
