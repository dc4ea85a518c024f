/** Runs nodes inside a test's own process. The `raftkv` package exports this module as `raftkv/testing`. */
export { freePorts, startNode, startTestCluster } from "./index.js";
export type { RunningNode, TestCluster, TestClusterOptions } from "./index.js";
