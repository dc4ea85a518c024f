export { inspectLog } from "raft-ts";
export type { InspectedRecord, Inspection } from "raft-ts";
export { EtcdTrailer, SnapshotFileParser, inspectSnapshot } from "@raftkv/store";
export type { SnapshotFileError, SnapshotInspection } from "@raftkv/store";
export { restoreSnapshot } from "./offline/restore.js";
export type { RestoreOptions, Restored } from "./offline/restore.js";
export * from "./configuration.js";
export { DataDirectoryError, EXIT, ListenError } from "./base/errors.js";
export {
  HOST_PORT_ALLOWED,
  formatHostPort,
  isLoopback,
  isWildcard,
  parseHostPort,
} from "./settings/host-port.js";
export type { HostPort } from "./settings/host-port.js";
export { checkStart } from "./offline/check-start.js";
export type { StartReport } from "./offline/check-start.js";
export { LOG_LEVELS } from "./settings/log-levels.js";
export type { LogLevel } from "./settings/log-levels.js";
export type * from "./service/service.js";
export type { PendingCall } from "./service/time-left.js";
export { runNode } from "./run-node.js";
export type { NodeParts, RunningNode } from "./running-node.js";
export type { NodeStatus, StatusMember } from "./service/status.js";
export type { BackupFinding, BackupPromise } from "./backup/promise/findings.js";
export type { BackupStatus } from "./backup/ship/backup.js";
export type { HistoryStatus } from "./group/upkeep/history-monitor.js";
export { freePorts } from "./testing/free-ports.js";
export { startNode } from "./testing/start-node.js";
export { startTestCluster } from "./testing/test-cluster.js";
export type { TestCluster, TestClusterOptions } from "./testing/test-cluster.js";
export { TestNodes } from "./testing/test-nodes.js";
export type { ProtocolHandler, ProtocolConnection, ProtocolHost } from "./net/protocol-handler.js";
export type { Login } from "./auth/login.js";
export { NEEDS } from "./auth/needs.js";
export type { Need, AccessLevel } from "./auth/needs.js";
export { prepareRootReset } from "./service/root-reset.js";
export type { Authenticator } from "./auth/authenticator.js";
