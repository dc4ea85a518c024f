import { constants } from "node:os";
import { CliError, EXIT, usageError } from "@raftkv/base/command";
import { requireCluster, requireNode } from "../cluster-dir/directory.js";
import { isPaused } from "../cluster-dir/process.js";
import { runningNodes, signalNode, waitUntilGone } from "../cluster-dir/running.js";
import { waitUntil } from "../cluster-dir/wait.js";
import { probeStatus } from "../probe/probe.js";
import type { Caller } from "./spawn.js";
import { readNodeOptions } from "./spawn.js";
import { tlsOfNodes } from "./start.js";

/** The signals that terminate a node. After sending one, `killNode` waits for the process to exit. */
const DEADLY: readonly NodeJS.Signals[] = ["SIGKILL", "SIGTERM", "SIGINT", "SIGQUIT", "SIGABRT"];
const GONE_LIMIT_MS = 10_000;
const ELECTION_LIMIT_MS = 10_000;

export function parseSignal(text: string): NodeJS.Signals {
  const names = Object.keys(constants.signals) as NodeJS.Signals[];
  const wanted = text.trim().toUpperCase();
  const found = names.find(
    (name) => name === wanted || name === `SIG${wanted}` || String(constants.signals[name]) === wanted,
  );
  if (found !== undefined) return found;
  throw usageError(`--signal is "${text}", but must be a signal, as in SIGKILL, SIGTERM, SIGSTOP or SIGCONT`);
}

/** Returns the node that `leader` means to SIGCONT, because a paused leader has lost its role. Null if none is paused. */
export function findPaused(directory: string): string | null {
  const paused = runningNodes(directory, requireCluster(directory)).filter(({ pid }) => isPaused(pid));
  const names = paused.map(({ name }) => name);
  if (names.length > 1) throw usageError(`${names.join(" and ")} are paused: name one in place of "leader"`);
  return names[0] ?? null;
}

/** Returns the nodes that `all` means. @throws {CliError} NOT_RUNNING or NO_CLUSTER. */
export function findRunning(directory: string): string[] {
  const names = runningNodes(directory, requireCluster(directory)).map(({ name }) => name);
  if (names.length === 0) throw new CliError("NOT_RUNNING", EXIT.refused, "no node is running");
  return names;
}

/** Returns the leader's name, and waits for an election if there is none. @throws {CliError} NOT_RUNNING or NO_CLUSTER. */
export async function findLeader(directory: string, caller: Caller): Promise<string> {
  const state = requireCluster(directory);
  const tls = tlsOfNodes(
    await readNodeOptions(directory, state, requireNode(state, "n1"), caller.env),
    caller,
  );
  let leader: string | undefined;
  const isSettled = async (): Promise<boolean> => {
    const nodes = runningNodes(directory, state);
    const answers = await Promise.all(
      nodes.map(({ client }) => probeStatus(client, { timeoutMs: 1_000, tls })),
    );
    const leaders = answers.flatMap((answer) =>
      answer.ok && answer.value.role === "leader" ? answer.value : [],
    );
    // A leader that was paused may not know yet of its successor.
    const [latest] = leaders.toSorted((one, other) => other.term - one.term);
    leader = nodes.find(({ pid }) => pid === latest?.pid)?.name;
    return leader !== undefined || 2 * nodes.length <= state.nodes.length;
  };
  await waitUntil(isSettled, { limitMs: ELECTION_LIMIT_MS, everyMs: 100 });
  if (leader !== undefined) return leader;
  const running = `${runningNodes(directory, state).length} of ${state.nodes.length} nodes run`;
  const remedy = "a leader needs a majority, and `raftkv cluster start-node NAME` starts a node";
  throw new CliError("NOT_RUNNING", EXIT.refused, `${running}, and none says that it leads: ${remedy}`);
}

/**
 * Sends a signal to a node and returns its pid. After a terminating signal, waits for the process to exit.
 * @throws {CliError} NOT_RUNNING, NO_SUCH_NODE, NO_CLUSTER, or STILL_RUNNING if the process does not exit in time.
 */
export async function killNode(directory: string, name: string, signal: NodeJS.Signals): Promise<number> {
  const node = requireNode(requireCluster(directory), name);
  if (node.pid === null || !signalNode(directory, node, signal)) {
    throw new CliError("NOT_RUNNING", EXIT.refused, `${name} is not running`);
  }
  if (DEADLY.includes(signal)) {
    const left = await waitUntilGone(directory, [node], GONE_LIMIT_MS);
    if (left.length > 0) {
      throw new CliError(
        "STILL_RUNNING",
        EXIT.unavailable,
        `${name} (pid ${node.pid}) got ${signal}, but is still running after ${GONE_LIMIT_MS} ms`,
      );
    }
  }
  return node.pid;
}
