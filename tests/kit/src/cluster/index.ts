export { Cluster, NodeFailure, leaderAmong } from "./cluster.js";
export type { ClusterOptions } from "./cluster.js";
export type { LocalNodes, LocalNodesOptions } from "./local-nodes.js";
export { describeEnd } from "./node-process.js";
export type { Ended } from "./node-process.js";
export type { NodeProcesses, NodeProcessesOptions } from "./node-processes.js";
export { RAFTKV } from "./raftkv.js";
export { AS_DEPLOYED, planCluster, startCluster } from "./start-cluster.js";
