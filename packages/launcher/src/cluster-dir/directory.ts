// Reads and writes `cluster.json`, which records the nodes of a local cluster that `raftkv cluster start` has created.
import { existsSync, readFileSync, realpathSync, renameSync, writeFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { usageError } from "@raftkv/base/command";
import { normalAddress } from "../base/address.js";
import { withClusterLock } from "./lock.js";

export const DEFAULT_DIRECTORY = ".raftkv";
const FILE = "cluster.json";
const FORMAT = 1;
/** The patterns name only our own files, because `--dir .` may be a project's folder. */
const GIT_IGNORE = "/.gitignore\n/cluster.json*\n/cluster.lock*\n/n[1-9]/\n";

export interface ClusterNode {
  readonly name: string;
  /** The address for clients and HTTP. */
  readonly client: string;
  readonly peer: string;
  /** The most recently started process. It may have exited, and its pid may have been reused. */
  readonly pid: number | null;
  /** This value from `identityOf` tells the node from a process that reuses its pid. Older versions may record none. */
  readonly identity?: string | undefined;
  /** Whether the node has initialized its data directory, which must then never be initialized again (R25). */
  readonly created: boolean;
}

export interface ClusterState {
  readonly nodes: readonly ClusterNode[];
  /** Whether `cluster stop` ran after the last start, in which case the nodes are expected to be down. */
  readonly stopRequested: boolean;
  /** The node settings that the last `cluster start` was given as flags. `cluster start-node` uses them too. */
  readonly settings?: ClusterSettings;
  /** The variables of the cluster's backup, which later starts use too. */
  readonly backup?: Readonly<Record<string, string>> | undefined;
  /** Set if `cluster start` last got FSM_SYNC_MODE=sync, which later starts use too. */
  readonly fsmSyncMode?: "sync" | undefined;
}

export interface ClusterSettings {
  readonly console?: string | undefined;
  readonly consoleHosts?: string | undefined;
}

export function nodeDirectory(directory: string, name: string): string {
  return join(directory, name);
}

export function nodeLogPath(directory: string, name: string): string {
  return join(nodeDirectory(directory, name), "node.log");
}

/** Returns the absolute path of the nearest `.raftkv` cluster in `from` or one of its parents, or null. */
export function findCluster(from: string): string | null {
  for (let folder = resolve(from); ; folder = dirname(folder)) {
    const candidate = join(folder, DEFAULT_DIRECTORY);
    // Symbolic links are resolved, because a node process is recognized by the real path in its command line.
    if (existsSync(join(candidate, FILE))) return realpathSync(candidate);
    if (dirname(folder) === folder) return null;
  }
}

function badFileError(path: string, what: string): Error {
  return usageError(`${path} cannot be used: ${what}`, "BAD_CLUSTER_FILE");
}

function parseAddress(path: string, value: unknown): string {
  const address = typeof value === "string" ? normalAddress(value) : null;
  if (address === null) throw badFileError(path, `${JSON.stringify(value)} is not HOST:PORT`);
  return address;
}

function parseNode(path: string, value: unknown): ClusterNode {
  const { name, client, peer, pid, identity, created } = (value ?? {}) as Record<string, unknown>;
  if (typeof name !== "string" || !/^n[1-9]\d*$/.test(name)) throw badFileError(path, "a node has no name");
  const isPid = pid === null || (Number.isSafeInteger(pid) && (pid as number) > 1);
  if (!isPid) throw badFileError(path, `${name} has the pid ${JSON.stringify(pid)}`);
  return {
    name,
    client: parseAddress(path, client),
    peer: parseAddress(path, peer),
    pid: pid as number | null,
    ...(typeof identity === "string" ? { identity } : {}),
    created: created === true,
  };
}

function parseSettings(value: unknown): ClusterSettings {
  const text = (name: keyof ClusterSettings): string | undefined => {
    const given = (value as Record<string, unknown> | null)?.[name];
    return typeof given === "string" ? given : undefined;
  };
  return { console: text("console"), consoleHosts: text("consoleHosts") };
}

/** Returns null if there is no cluster file. Throws BAD_CLUSTER_FILE if it is unreadable, malformed or too new. */
export function readCluster(directory: string): ClusterState | null {
  const path = join(directory, FILE);
  let text: string;
  try {
    text = readFileSync(path, "utf8");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return null;
    throw badFileError(path, (error as Error).message);
  }
  let content: Record<string, unknown>;
  try {
    content = JSON.parse(text) as Record<string, unknown>;
  } catch (error) {
    throw badFileError(path, (error as Error).message);
  }
  const { backup, format, fsmSyncMode, nodes, settings, stopRequested } = content;
  if (format !== FORMAT)
    throw badFileError(path, `its format is ${JSON.stringify(format)}, this raftkv reads ${FORMAT}`);
  if (!Array.isArray(nodes) || nodes.length === 0) throw badFileError(path, "it lists no nodes");
  const backupVariables = Object.entries(backup ?? {}).filter(
    ([name, text]) => name.startsWith("RAFTKV_BACKUP_") && typeof text === "string",
  );
  const state = {
    nodes: nodes.map((node) => parseNode(path, node)),
    stopRequested: stopRequested === true,
    ...(fsmSyncMode === "sync" ? ({ fsmSyncMode } as const) : {}),
    ...(backupVariables.length > 0
      ? { backup: Object.fromEntries(backupVariables) as Record<string, string> }
      : {}),
  };
  return settings === undefined ? state : { ...state, settings: parseSettings(settings) };
}

export function readClusterOrNull(directory: string): ClusterState | null {
  try {
    return readCluster(directory);
  } catch {
    return null;
  }
}

export function requireCluster(directory: string): ClusterState {
  const state = readCluster(directory);
  if (state !== null) return state;
  throw usageError(`there is no cluster in ${directory}; \`raftkv cluster start\` creates one`, "NO_CLUSTER");
}

export function requireNode(state: ClusterState, name: string): ClusterNode {
  const node = state.nodes.find((candidate) => candidate.name === name);
  if (node !== undefined) return node;
  const names = state.nodes.map((candidate) => candidate.name).join(", ");
  throw usageError(`there is no node "${name}" in this cluster; its nodes are ${names}`, "NO_SUCH_NODE");
}

/** Replaces the cluster file atomically, because another command may read it at any time. */
export function writeCluster(directory: string, state: ClusterState): void {
  const { backup, fsmSyncMode, nodes, settings, stopRequested } = state;
  const content = { format: FORMAT, stopRequested, settings, fsmSyncMode, backup, nodes };
  const temporary = join(directory, `${FILE}.${process.pid}.tmp`);
  // Without the flush, a power loss after the rename could leave an empty file and a cluster that cannot start.
  writeFileSync(temporary, `${JSON.stringify(content, null, 2)}\n`, { flush: true });
  renameSync(temporary, join(directory, FILE));
  const ignored = join(directory, ".gitignore");
  if (!existsSync(ignored)) writeFileSync(ignored, GIT_IGNORE);
}

/** A directory counts as empty with our own files, such as `cluster.lock`, and those that a system adds by itself. */
export function isForeignFile(name: string): boolean {
  return !name.startsWith("cluster.") && ![".gitignore", ".DS_Store", "lost+found"].includes(name);
}

/** Applies `change` to the recorded state under the cluster lock, and returns the new state. */
export async function updateCluster(
  directory: string,
  change: (state: ClusterState) => ClusterState,
): Promise<ClusterState> {
  // This early check avoids creating a lock file in a directory that has no cluster.
  requireCluster(directory);
  return withClusterLock(directory, () => {
    const state = change(requireCluster(directory));
    writeCluster(directory, state);
    return state;
  });
}

export function withNode(state: ClusterState, name: string, change: Partial<ClusterNode>): ClusterState {
  return { ...state, nodes: state.nodes.map((node) => (node.name === name ? { ...node, ...change } : node)) };
}

/** Reads the cluster id from a node's `node.json`. Returns null if the file is unreadable or has no id yet. */
function storedClusterId(dataDir: string): string | null {
  try {
    const record = JSON.parse(readFileSync(join(dataDir, "node.json"), "utf8")) as { clusterId?: unknown };
    return typeof record.clusterId === "string" ? record.clusterId : null;
  } catch {
    return null;
  }
}

/**
 * Returns the cluster id that the nodes have stored. Returns null if no node has an id, or if the ids differ, as after
 * `raftkv recover`.
 */
export function clusterIdIn(directory: string, { nodes }: ClusterState): string | null {
  const ids = new Set(nodes.map(({ name }) => storedClusterId(nodeDirectory(directory, name))));
  ids.delete(null);
  const [id = null] = ids;
  return ids.size === 1 ? id : null;
}
