import { spawn } from "node:child_process";
import { closeSync, fstatSync, lstatSync, mkdirSync, openSync, readdirSync } from "node:fs";
import type { NodeOptions } from "@raftkv/node";
import { EXIT, exitMeaning } from "@raftkv/base/command";
import { nodeDirectory, nodeLogPath } from "../cluster-dir/directory.js";
import type { ClusterNode, ClusterState } from "../cluster-dir/directory.js";
import { exitReason } from "./last-words.js";
import { NEW_CLUSTER_VARIABLE } from "@raftkv/node/internal/light";
import { tuning } from "./node-environment.js";
import type { Environment, LogReader } from "./node-environment.js";
import type { Tls } from "../probe/tls.js";

/** Who starts the nodes. */
export interface Caller {
  /** The path of the `raftkv` command, which each node runs. */
  readonly program: string;
  readonly env: Environment;
  readonly logReader?: LogReader;
  /** Returns the certificates with which to ask nodes that use TLS. */
  readonly findTls?: () => Tls | null;
}

export interface StartedNode {
  readonly name: string;
  /** Null if spawning failed, which `ended` reports shortly afterwards. */
  readonly pid: number | null;
  /** Returns how the process exited, or null while it is running. */
  ended(): Ending | null;
  /** The size of the log file at spawn time. Earlier bytes belong to previous runs. */
  readonly logFromByte: number;
}

export interface Ending {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

/** Returns the node's settings as they are passed on its command line, before parsing. */
function rawOptions(directory: string, state: ClusterState, node: ClusterNode) {
  return {
    ...state.settings,
    name: node.name,
    dataDir: nodeDirectory(directory, node.name),
    // Only a node's first start may initialize its directory (R25). A later start must fail if the data is gone.
    init: !node.created,
    listenClient: node.client,
    listenPeer: node.peer,
    initialCluster: state.nodes.map(({ name, peer }) => `${name}=${peer}`).join(","),
  };
}

/**
 * Parses the options that the node will get, so that a bad setting is reported here rather than in its log file.
 * @throws {ConfigurationError} or any other error of `parseNodeOptions`.
 */
export async function readNodeOptions(
  directory: string,
  state: ClusterState,
  node: ClusterNode,
  env: Environment,
): Promise<NodeOptions> {
  const { parseNodeOptions } = await import("@raftkv/node/configuration");
  return parseNodeOptions(rawOptions(directory, state, node), env);
}

/** Spawns a node as a detached process, which may outlive this command. Its output is appended to its log file. */
export function spawnNode(
  directory: string,
  state: ClusterState,
  node: ClusterNode,
  { env, program }: Caller,
): StartedNode {
  const raw = rawOptions(directory, state, node);
  mkdirSync(raw.dataDir, { recursive: true });
  const logFd = openSync(nodeLogPath(directory, node.name), "a");
  const logFromByte = fstatSync(logFd).size;
  // V8 and the allocator read their settings only when a process starts, so the parent must pass them.
  const tuned = tuning(env);
  // --data-dir must come first, because `nodeProcessState` recognizes the process by it.
  const args = [...tuned.options, program, "node", "start", "--data-dir", raw.dataDir, "--name", raw.name];
  if (raw.init) args.push("--init");
  args.push("--listen-client", raw.listenClient, "--listen-peer", raw.listenPeer);
  args.push("--initial-cluster", raw.initialCluster);
  if (raw.console !== undefined) args.push(`--console=${raw.console}`);
  if (raw.consoleHosts !== undefined) args.push(`--console-hosts=${raw.consoleHosts}`);
  const child = spawn(process.execPath, args, {
    detached: true,
    stdio: ["ignore", logFd, logFd],
    // Here --init always means a new cluster. The variable spares the node the wait for an existing one (R33).
    env: { ...tuned.env, [NEW_CLUSTER_VARIABLE]: "1" },
  });
  closeSync(logFd);
  let ending: Ending | null = null;
  child.once("exit", (code, signal) => {
    ending = { code, signal };
  });
  child.once("error", () => {
    ending ??= { code: null, signal: null };
  });
  child.unref();
  return { name: node.name, pid: child.pid ?? null, ended: () => ending, logFromByte };
}

/** Describes how a process exited, as in `exit code 75: the data directory is in use (node)`. */
export function describeEnding({ code, signal }: Ending): string {
  if (signal === "SIGBUS")
    return "killed by SIGBUS, probably because a store file is unreadable: check the disk; the next start reports the file, and repairs the store if other members are running";
  if (signal !== null) return `killed by ${signal}`;
  if (code === null) return "could not be started";
  // Only the exit codes that apply to a node are explained. The others would mislead: 1 means "a negative answer" for a
  // client command, but a node that exits with 1 has crashed.
  const meaning = code === EXIT.usage || code >= EXIT.notYet ? exitMeaning(code) : null;
  return meaning === null ? `exit code ${code}` : `exit code ${code}: ${meaning}`;
}

/** Checks whether an initialized data directory has been wiped, so that at most `node.log` remains. */
export function isWiped(directory: string, node: ClusterNode): boolean {
  if (!node.created) return false;
  try {
    return readdirSync(nodeDirectory(directory, node.name)).every(
      (name) => name === "node.log" || name === ".DS_Store",
    );
  } catch {
    // A folder that cannot be read, or a link to a disk that is not mounted, may still hold the data.
    return lstatSync(nodeDirectory(directory, node.name), { throwIfNoEntry: false }) === undefined;
  }
}

/** Describes in one line how a node exited, the reason if known, and where its log is. */
export function describeEnd(directory: string, node: ClusterNode, started: StartedNode): string {
  const ending = started.ended();
  // The node has lost its votes and its log, so it must not rejoin under its old identity (R25).
  if (ending !== null && isWiped(directory, node)) {
    return (
      `${node.name}'s data directory is empty: its votes and log are lost, so it can only rejoin as a new member: ` +
      `\`raftkv cluster start-node ${node.name}\` does that while a majority is running`
    );
  }
  const how = ending === null ? "it is still starting" : describeEnding(ending);
  const path = nodeLogPath(directory, node.name);
  const reason = exitReason(path, started.logFromByte);
  return `${how}${reason === null ? "" : `: ${reason}`}; its log is ${path}`;
}
