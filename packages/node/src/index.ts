export { inspectLog } from "raft-ts";
export type { InspectedRecord, Inspection } from "raft-ts";
export { EtcdTrailer, SnapshotFileParser, inspectSnapshot } from "@raftkv/store";
export type { SnapshotFileError, SnapshotInspection } from "@raftkv/store";
export { restoreSnapshot } from "./data-dir/restore.js";
export type { RestoreOptions, Restored } from "./data-dir/restore.js";
export * from "./configuration.js";
export { DataDirectoryError, EXIT, ListenError } from "./errors.js";
export { forceNewCluster } from "./data-dir/force-new-cluster.js";
export type { ForcedCluster, Survivor } from "./data-dir/force-new-cluster.js";
export {
  HOST_PORT_ALLOWED,
  formatHostPort,
  isLoopback,
  isWildcard,
  parseHostPort,
} from "./settings/host-port.js";
export type { HostPort } from "./settings/host-port.js";
export { checkStart } from "./data-dir/check-start.js";
export type { StartReport } from "./data-dir/check-start.js";
export { LOG_LEVELS } from "./settings/log-levels.js";
export type { LogLevel } from "./settings/log-levels.js";
export type * from "./lent/lent-node.js";
export { runNode } from "./run-node.js";
export type { NodeParts, RunningNode } from "./running-node.js";
export type { NodeStatus, StatusMember } from "./http/status.js";
export { freePorts } from "./testing/free-ports.js";
export { startNode } from "./testing/start-node.js";
export { startTestCluster } from "./testing/test-cluster.js";
export type { TestCluster, TestClusterOptions } from "./testing/test-cluster.js";
export { TestNodes } from "./testing/test-nodes.js";
export type { Guest, GuestConnection, GuestHost } from "./door/guest.js";
export type { Login } from "./auth/login.js";
export { NEEDS } from "./auth/needs.js";
export type { Need, Standing } from "./auth/needs.js";
export { prepareRootReset } from "./auth/root-reset.js";
export type { LentAuth } from "./lent/lent-auth.js";
