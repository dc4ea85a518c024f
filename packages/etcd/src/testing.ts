// This entry point is kept for programs written for 0.2.0. New programs use `raftkv/testing`.
export { freePorts, startNode, startTestCluster } from "./node.js";
export type { RunningNode, TestCluster, TestClusterOptions } from "./node.js";
