import { spawn } from "node:child_process";
import { closeSync, fstatSync, mkdirSync, openSync, readdirSync } from "node:fs";
import { fileURLToPath } from "node:url";
import type { NodeOptions } from "@raftkv/node";
import { EXIT, exitMeaning } from "../exit-codes.js";
import { nodeDirectory, nodeLogPath } from "./directory.js";
import type { ClusterNode, ClusterState } from "./directory.js";
import { lastWords } from "./last-words.js";
import { nodeEnvironment } from "./node-environment.js";
import type { Environment } from "./node-environment.js";

const BIN = fileURLToPath(new URL("../../bin/raftkv.cjs", import.meta.url));
/**
 * A node leaves little garbage: a young generation of 16 MiB, which is V8's own choice and takes three times that, saves nothing that could be measured. And V8 gets one thread for collecting and
 * compiling beside the event loop, not four: on two processors they stood in each other's way.
 */
const V8_OPTIONS = ["--max-semi-space-size=4", "--v8-pool-size=1"];

/** A node that this process has started. */
export interface StartedNode {
  readonly name: string;
  /** Null: the system gave none, and `ended` says so in a moment. */
  readonly pid: number | null;
  /** How it ended; null while it runs. */
  ended(): Ending | null;
  /** Size of its log file when it was started: what lies before is of earlier starts. */
  readonly logFromByte: number;
}

export interface Ending {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

function rawOptions(directory: string, state: ClusterState, node: ClusterNode) {
  return {
    name: node.name,
    dataDir: nodeDirectory(directory, node.name),
    // Only a directory that was never in use may be created (R25): one that somebody emptied stays an error.
    init: !node.created,
    listenClient: node.client,
    listenPeer: node.peer,
    initialCluster: state.nodes.map(({ name, peer }) => `${name}=${peer}`).join(","),
  };
}

/**
 * Reads what the node would be started with, so that a wrong setting is told here and not in a log file.
 * @throws {ConfigurationError} and what else `parseNodeOptions` throws.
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

/** Starts the node as a process of its own that outlives this one; what it prints goes to its log file. */
export function spawnNode(
  directory: string,
  state: ClusterState,
  node: ClusterNode,
  env: Environment,
): StartedNode {
  const raw = rawOptions(directory, state, node);
  mkdirSync(raw.dataDir, { recursive: true });
  const log = openSync(nodeLogPath(directory, node.name), "a");
  const logFromByte = fstatSync(log).size;
  // --data-dir comes first: `nodeProcessState` knows the process by it.
  const args = [...V8_OPTIONS, BIN, "node", "start", "--data-dir", raw.dataDir, "--name", raw.name];
  if (raw.init) args.push("--init");
  args.push("--listen-client", raw.listenClient, "--listen-peer", raw.listenPeer);
  args.push("--initial-cluster", raw.initialCluster);
  const child = spawn(process.execPath, args, {
    detached: true,
    stdio: ["ignore", log, log],
    env: nodeEnvironment(env),
  });
  closeSync(log);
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

/** `exit code 75: the data directory is in use (node)`. */
export function describeEnding({ code, signal }: Ending): string {
  if (signal === "SIGBUS")
    return "killed by SIGBUS, as when a table of its store cannot be read: check the disk; the next start names the table, and heals the store if other members run";
  if (signal !== null) return `killed by ${signal}`;
  if (code === null) return "could not be started";
  // A node answers nothing, so codes of answers are not its own: Node.js ends with 1 when it crashes.
  const meaning = code === EXIT.usage || code >= EXIT.notYet ? exitMeaning(code) : null;
  return meaning === null ? `exit code ${code}` : `exit code ${code}: ${meaning}`;
}

/** Whether somebody emptied the data directory of a node that was in use: only the log of its starts is in it. */
function isWiped(directory: string, node: ClusterNode): boolean {
  if (!node.created) return false;
  try {
    return readdirSync(nodeDirectory(directory, node.name)).every((name) => name === "node.log");
  } catch {
    return true;
  }
}

/** In one line how a node ended and why, where a reason is known: `exit code 76: …: …; its log is …`. */
export function describeEnd(directory: string, node: ClusterNode, started: StartedNode): string {
  const ending = started.ended();
  // What it promised is gone (R25): it may not come back as if it had promised nothing.
  if (ending !== null && isWiped(directory, node)) {
    return (
      `${node.name}'s data directory is empty: what it promised is gone; it can come back as a new member only: ` +
      `\`raftkv member remove ${node.name}\`, then \`raftkv member add ${node.name} --peer ${node.peer}\`, which says how to start it`
    );
  }
  const how = ending === null ? "it is still starting" : describeEnding(ending);
  const path = nodeLogPath(directory, node.name);
  const reason = lastWords(path, started.logFromByte);
  return `${how}${reason === null ? "" : `: ${reason}`}; its log is ${path}`;
}
