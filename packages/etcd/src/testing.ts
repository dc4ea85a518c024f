/** What the tests of a program need: nodes in the test's own process. The package `raftkv` has this as `raftkv/testing`. */
export { freePorts, startNode, startTestCluster } from "./node.js";
export type { RunningNode, TestCluster, TestClusterOptions } from "./node.js";
