// Version 0.2.0 offered this entry point. New programs use `raftkv/testing`.
export { freePorts, startNode, startTestCluster } from "./node.js";
export type { RunningNode, TestCluster, TestClusterOptions } from "./node.js";
