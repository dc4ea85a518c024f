// This module is `raftkv/node`. It adds etcd's API and the console to the protocols that a node serves.
// oxlint-disable-next-line import/no-unassigned-import -- on an unsupported machine, this throws a clearer error than LevelDB
import "@raftkv/node/internal/platform";
import { consoleProtocol } from "@raftkv/console";
import { etcdApi } from "@raftkv/etcd";
import * as plain from "@raftkv/node";
import type { NodeParts, RunningNode, StartOptions, TestCluster, TestClusterOptions } from "@raftkv/node";

export { parseNodeOptions } from "@raftkv/node";
export type {
  BackupFailure,
  BackupFinding,
  BackupOptions,
  BackupPromise,
  BackupStatus,
  CertificateEnd,
  CertificateFiles,
  Environment,
  GivenNodeOptions,
  HistoryStatus,
  HostPort,
  InitialMember,
  Lag,
  LogLevel,
  LogStyle,
  LookupTrouble,
  NamedFile,
  NearLimit,
  NodeOptions,
  NodeStatus,
  NUMERIC_SETTINGS,
  NumericName,
  NumericValues,
  RawFlagName,
  RawNodeOptions,
  RawTextName,
  RunningNode,
  SnapshotShortage,
  StartOptions,
  StatusMember,
  TestCluster,
  TestClusterOptions,
  TlsFileName,
  TlsOptions,
} from "@raftkv/node";

/** Adds etcd's API and the console to the protocols in `parts`. */
function withProtocols(parts: NodeParts = {}): NodeParts {
  return { ...parts, protocols: [etcdApi, ...(parts.protocols ?? []), consoleProtocol] };
}

/**
 * Runs a node as the only job of this process, until a signal or a failure stops the process. Get the options from
 * `parseNodeOptions`.
 */
export function runNode(options: StartOptions): Promise<never>;
/** @internal */
export function runNode(...given: Parameters<typeof plain.runNode>): Promise<never>;
export function runNode(...[options, parts, parent]: Parameters<typeof plain.runNode>): Promise<never> {
  return plain.runNode(options, withProtocols(parts), parent);
}

/**
 * Starts a node in this process, with options from `parseNodeOptions`. Without options it is a one-node cluster for a
 * test, in a temporary directory that `close()` removes.
 * @example
 * ```ts
 * import { connect } from "raftkv";
 * import { startNode } from "raftkv/testing";
 *
 * const node = await startNode();
 * const client = await connect({ endpoints: [node.endpoint] });
 * await client.close();
 * await node.close();
 * ```
 */
export function startNode(options?: StartOptions): Promise<RunningNode>;
/** @internal */
export function startNode(
  options: StartOptions | undefined,
  parts: NodeParts | undefined,
): Promise<RunningNode>;
export function startNode(options?: StartOptions, parts?: NodeParts): Promise<RunningNode> {
  return plain.startNode(options, withProtocols(parts));
}

/**
 * Starts a real cluster for a test in this process, with three nodes by default, and resolves when it has a leader.
 * @throws an error whose `code` is NODE_FAILED as soon as a node fails, or NO_LEADER after `timeoutMs`.
 * @example
 * ```ts
 * import { connect } from "raftkv";
 * import { startTestCluster } from "raftkv/testing";
 *
 * const cluster = await startTestCluster();
 * const client = await connect({ endpoints: cluster.endpoints });
 * await cluster.kill(await cluster.leader());
 * await client.put("still", "works");
 * await client.close();
 * await cluster.close();
 * ```
 */
export function startTestCluster(options?: TestClusterOptions): Promise<TestCluster> {
  return plain.startTestCluster(options, withProtocols());
}
