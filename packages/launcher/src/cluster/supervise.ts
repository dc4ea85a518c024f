import { constants } from "node:os";
import { HEEDED_SIGNALS } from "../base/ending-signals.js";
import { setTimeout as sleep } from "node:timers/promises";
import type { Tls } from "../probe/tls.js";
import { nodeLogPath, readClusterOrNull } from "../cluster-dir/directory.js";
import type { ClusterNode } from "../cluster-dir/directory.js";
import { isListening } from "../probe/probe.js";
import { isRunning } from "../cluster-dir/running.js";
import { describeEnding } from "./spawn.js";
import type { StartedNode } from "./spawn.js";
import type { StartedCluster } from "./start.js";

const POLL_EVERY_MS = 300;
const LISTEN_TIMEOUT_MS = 500;

/** Why `watchNodes` returned: a signal, `raftkv cluster stop`, or a missing or damaged cluster file ("lost"). */
export interface WatchEnd {
  readonly why: "signal" | "stopped" | "lost";
  readonly nodes: readonly ClusterNode[];
}

/**
 * Polls the nodes and reports each one that exits or comes back, without restarting any. Polling continues when all
 * nodes are down, because `start-node` may bring them back. `alreadyDown` names the nodes already reported as down.
 */
export async function watchNodes(
  { directory, state: initialState, started, tls }: StartedCluster,
  alreadyDown: ReadonlySet<string>,
  signal: AbortSignal,
  report: (line: string) => void,
): Promise<WatchEnd> {
  // What the user was last told about each node: its pid, or null if it is down.
  const reportedPids = new Map<string, number | null>(
    started.map(({ name, pid }) => [name, alreadyDown.has(name) ? null : pid]),
  );
  let nodes = initialState.nodes;
  while (!signal.aborted) {
    const state = readClusterOrNull(directory);
    if (state === null) return { why: "lost", nodes };
    nodes = state.nodes;
    for (const node of state.nodes) {
      const reportedPid = reportedPids.get(node.name) ?? null;
      const currentPid = await runningPid(directory, node, reportedPid, tls);
      if (currentPid === reportedPid) continue;
      // A child of this process can look gone before its "exit" event arrives. Wait for the event, so that the message
      // can include the exit status.
      if (currentPid === null && started.some((child) => child.pid === reportedPid && child.ended() === null))
        continue;
      reportedPids.set(node.name, currentPid);
      if (currentPid !== null) report(`${node.name} is running again, pid ${currentPid}`);
      else if (!state.stopRequested) report(goneMessage(directory, node.name, reportedPid, started));
    }
    if (state.stopRequested && [...reportedPids.values()].every((pid) => pid === null))
      return { why: "stopped", nodes };
    await sleep(POLL_EVERY_MS, undefined, { signal }).catch(() => undefined);
  }
  return { why: "signal", nodes };
}

/** Returns the pid of a running node, or null. A restarted node counts as running only once it listens. */
async function runningPid(
  directory: string,
  node: ClusterNode,
  reportedPid: number | null,
  tls: Tls | null,
): Promise<number | null> {
  if (node.pid === null || !isRunning(directory, node)) return null;
  if (node.pid === reportedPid) return reportedPid;
  return (await isListening(node.client, node.pid, { timeoutMs: LISTEN_TIMEOUT_MS, tls })) ? node.pid : null;
}

function goneMessage(
  directory: string,
  name: string,
  pid: number | null,
  started: readonly StartedNode[],
): string {
  const ending = started.find((node) => node.name === name && node.pid === pid)?.ended() ?? null;
  const how = ending === null ? "" : ` (${describeEnding(ending)})`;
  return (
    `${name} is gone${how}, was pid ${pid}; its log is ${nodeLogPath(directory, name)}; ` +
    `\`raftkv cluster start-node ${name}\` starts it again`
  );
}

export interface StopSignal {
  readonly signal: AbortSignal;
  /** Returns 128 plus the number of the received signal, or null if none has arrived. */
  exitCode(): number | null;
  close(): void;
}

/** Listens for stop signals and ignores all but the first. Under npm, one Ctrl-C can arrive as several signals. */
export function listenForStop(): StopSignal {
  const names = HEEDED_SIGNALS.filter((name) => name !== "SIGQUIT");
  const controller = new AbortController();
  let firstSignal: NodeJS.Signals | null = null;
  const abort = (name: NodeJS.Signals): void => {
    firstSignal ??= name;
    controller.abort();
  };
  for (const name of names) process.on(name, abort);
  return {
    signal: controller.signal,
    exitCode: () => (firstSignal === null ? null : 128 + constants.signals[firstSignal]),
    close: () => {
      for (const name of names) process.off(name, abort);
    },
  };
}
