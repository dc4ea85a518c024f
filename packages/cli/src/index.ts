/** Manages local clusters of node processes, for tests, benchmarks and tools. The command is `bin/raftkv.cjs`. */
export { EXIT, EXIT_MEANINGS } from "./base/exit-codes.js";
export type { ExitCode } from "./base/exit-codes.js";
export { CliError } from "./base/errors.js";
export { findCluster, readCluster } from "./cluster-dir/directory.js";
export type { ClusterNode, ClusterState } from "./cluster-dir/directory.js";
export type { ClusterWish } from "./cluster/plan.js";
export { probeReady, probeStatus } from "./connect/probe.js";
export type { Probe } from "./connect/probe.js";
export { killNode } from "./cluster/kill.js";
export { isRunning } from "./cluster-dir/running.js";
export { startCluster, startNode, waitUntilServing } from "./cluster/start.js";
export type { StartedCluster } from "./cluster/start.js";
export type { StartedNode } from "./cluster/spawn.js";
export { stopNodes } from "./cluster/stop.js";
export type { StopResult } from "./cluster/stop.js";
