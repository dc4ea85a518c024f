import { existsSync, readdirSync } from "node:fs";
import { formatDuration } from "../input/duration.js";
import { CliError, usageError } from "../errors.js";
import { EXIT, isExitCode } from "../exit-codes.js";
import type { ExitCode } from "../exit-codes.js";
import type { Tls } from "../connect/tls.js";
import {
  nodeLogPath,
  readCluster,
  requireCluster,
  requireNode,
  updateCluster,
  withNode,
  writeCluster,
} from "./directory.js";
import { withClusterLock } from "./lock.js";
import type { ClusterNode, ClusterState } from "./directory.js";
import { makeDirectory, removeEmpty } from "./make-directory.js";
import { withLogStyle } from "./node-environment.js";
import type { Environment, LogReader } from "./node-environment.js";
import { tlsOfNodes } from "./own-tls.js";
import { checkResumed, checkWish, planCluster, wantedPorts } from "./plan.js";
import type { ClusterWish } from "./plan.js";
import { requireFreePorts } from "./ports.js";
import { probeReady } from "./probe.js";
import { Recovery, lateLine, recoveryLine } from "./recovery.js";
import { isRunning, runningNodes, waitUntilGone } from "./running.js";
import { describeEnd, readNodeOptions, spawnNode } from "./spawn.js";
import type { StartedNode } from "./spawn.js";
import { waitUntil } from "./wait.js";

/** A node takes up to a second to find out that it is not ready. */
const PROBE_TIMEOUT_MS = 1_500;
const PROBE_EVERY_MS = 50;
/** A process that was just killed closes its ports last. */
const ENDING_LIMIT_MS = 5_000;

/** What helps where ports are taken. */
const CHOOSE_PORTS = "--client-port and --peer-port choose others, 0 any that are free";
const FREE_PORTS = "the cluster is known by these ports: end what holds them";

/** A cluster whose processes were started, but which may not serve yet. */
export interface StartedCluster {
  readonly directory: string;
  readonly state: ClusterState;
  readonly resumed: boolean;
  readonly started: readonly StartedNode[];
  /** How its nodes are asked; null: without TLS. */
  readonly tls: Tls | null;
  readonly servesEtcd: boolean;
}

/** A node whose process did not outlive the start, and how it ended, in one line. */
export interface EndedNode {
  readonly node: ClusterNode;
  readonly how: string;
}

function refuseRunning(directory: string, state: ClusterState): void {
  const running = runningNodes(directory, state);
  if (running.length === 0) return;
  const names = running.map((node) => `${node.name} (pid ${node.pid})`).join(", ");
  const down = state.nodes.filter((node) => !running.includes(node)).map((node) => node.name);
  const hint =
    down.length === 0 ? "" : `; \`raftkv cluster start-node ${down[0]}\` starts a node that is down`;
  throw usageError(`the cluster in ${directory} is running already: ${names}${hint}`, "ALREADY_RUNNING");
}

function refuseForeign(directory: string): void {
  // Our own lock is in it already, and every fresh disk has a lost+found.
  const content = existsSync(directory)
    ? readdirSync(directory).filter((name) => !name.startsWith("cluster.") && name !== "lost+found")
    : [];
  if (content.length === 0) return;
  throw usageError(
    `${directory} holds no cluster, but it is not empty (${content[0]} …): name another --dir`,
    "NOT_EMPTY",
  );
}

/**
 * Starts all nodes of the cluster in `directory`: a new one when there is none, else the one that is recorded there,
 * with its ports. Returns once the processes are started; `waitUntilServing` says when they serve.
 * @throws {CliError} ALREADY_RUNNING, PORT_IN_USE, USAGE, NOT_EMPTY, BAD_CLUSTER_FILE, BAD_DIRECTORY, CLUSTER_BUSY.
 */
export async function startCluster(
  directory: string,
  wish: ClusterWish,
  env: Environment,
  logReader: LogReader = "program",
): Promise<StartedCluster> {
  checkWish(wish);
  const made = makeDirectory(directory);
  try {
    return await startUnderLock(directory, wish, env, logReader);
  } catch (error) {
    removeEmpty(made);
    throw error;
  }
}

function startUnderLock(
  directory: string,
  wish: ClusterWish,
  env: Environment,
  logReader: LogReader,
): Promise<StartedCluster> {
  return withClusterLock(directory, async () => {
    const recorded = readCluster(directory);
    if (recorded === null) refuseForeign(directory);
    else {
      refuseRunning(directory, recorded);
      checkResumed(directory, recorded, wish);
      await waitUntilGone(directory, recorded.nodes, ENDING_LIMIT_MS);
    }
    const planned = { ...(recorded ?? (await planCluster(wish))), stopRequested: false };
    let tls: Tls | null = null;
    let nodeEnv = env;
    let servesEtcd = true;
    for (const node of planned.nodes) {
      const options = await readNodeOptions(directory, planned, node, env);
      // They differ in their names and addresses only.
      tls = tlsOfNodes(options, env);
      nodeEnv = withLogStyle(env, options, logReader);
      servesEtcd = options.etcdApi !== "off";
    }
    await requireFreePorts(wantedPorts(planned.nodes), recorded === null ? CHOOSE_PORTS : FREE_PORTS);
    // Written before anything runs: a start that is cut off here must find its nodes again.
    writeCluster(directory, planned);
    const started: StartedNode[] = [];
    let state: ClusterState = planned;
    for (const node of planned.nodes) {
      const process = spawnNode(directory, planned, node, nodeEnv);
      started.push(process);
      state = withNode(state, node.name, { pid: process.pid });
      writeCluster(directory, state);
    }
    return { directory, state, resumed: recorded !== null, started, tls, servesEtcd };
  });
}

/** What the process of a node ends with when it cannot serve; a command that started it ends with the same. */
const NODE_EXITS: readonly number[] = [
  EXIT.usage,
  EXIT.notYet,
  EXIT.brokenInvariant,
  EXIT.storageFailed,
  EXIT.directoryInUse,
  EXIT.dataDamaged,
  EXIT.removed,
];

/** Nodes that all ended with one status of their own give it; everything else is "not available". */
function exitCodeOf(nodes: readonly StartedNode[]): ExitCode {
  const codes = new Set(nodes.map((node) => node.ended()?.code ?? null));
  const [code] = codes;
  return codes.size === 1 && isExitCode(code) && NODE_EXITS.includes(code) ? code : EXIT.unavailable;
}

export interface ServingWait {
  /**
   * How long all nodes may stand still: until a leader serves there is no limit as long as one comes further. From then on, how long
   * the others are waited for.
   */
  readonly limitMs: number;
  readonly signal: AbortSignal;
  readonly onRecovering?: OnRecovering;
}

/** Told at every look how far the nodes are that are still recovering, in one line. */
export type OnRecovering = (line: string) => void;

/**
 * Waits until a node says that a leader serves. Records which nodes have made their data directories, and goes on as
 * long as enough of them live for a majority. Returns what is to be said of nodes that answer nobody by then.
 * @throws {CliError} START_FAILED, in one line, with how each dead node ended and why.
 */
export async function waitUntilServing(
  { directory, state, started, tls }: StartedCluster,
  { limitMs, signal, onRecovering = () => undefined }: ServingWait,
): Promise<string | null> {
  const dead = (): StartedNode[] => started.filter((node) => node.ended() !== null);
  const isRemoved = (node: StartedNode): boolean => node.ended()?.code === EXIT.removed;
  const recoveries = started.map((node) => new Recovery(directory, requireNode(state, node.name), node, tls));
  let serving = false;
  let members: Recovery["members"] = [];
  // A node that was removed is about to end, and must not be told of as running.
  const hasSettled = (node: Recovery): boolean =>
    node.hasEnded || (node.isInUse && !node.isLeftOutOf(members));
  const isSettled = (): boolean => {
    const alive = started.length - dead().length;
    // Whom the cluster has removed is not missed.
    const majority = Math.floor(started.filter((node) => !isRemoved(node)).length / 2) + 1;
    // Nodes that come up a moment after the leader serves are waited for too, so that none is left unrecorded.
    return alive < majority || (serving && recoveries.every(hasSettled));
  };
  await waitUntil(
    async () => {
      for (const recovery of recoveries) {
        if (recovery.hasEnded) continue;
        await recovery.look(PROBE_TIMEOUT_MS);
        if (!recovery.listens || serving) continue;
        serving = (await probeReady(recovery.node.client, PROBE_TIMEOUT_MS, tls)).ok;
        if (!serving) continue;
        // A node that is ready has applied all that is committed, so its members are the cluster's.
        await recovery.look(PROBE_TIMEOUT_MS);
        members = recovery.members;
      }
      const line = serving ? null : recoveryLine(recoveries);
      if (line !== null) onRecovering(line);
      return signal.aborted || isSettled();
    },
    {
      limitMs,
      everyMs: PROBE_EVERY_MS,
      // What a cluster that serves applies is its clients' work: a node that hangs would be waited for without end.
      progress: () => (serving ? "serving" : recoveries.map(({ mark }) => mark).join()),
    },
  );
  await updateCluster(directory, (current) =>
    recoveries
      .filter(({ isInUse }) => isInUse)
      .reduce((next, { node }) => withNode(next, node.name, { created: true }), current),
  );
  if (serving || signal.aborted) return lateLine(recoveries);
  if (dead().length === 0) {
    const message = `no leader serves, and no node came further within ${formatDuration(limitMs)}`;
    const logs = nodeLogPath(directory, "n*");
    throw new CliError("START_FAILED", EXIT.unavailable, `${message}; their logs are ${logs}`);
  }
  const ends = endedNodes({ directory, state, started }).map(({ node, how }) => `${node.name}: ${how}`);
  throw new CliError("START_FAILED", exitCodeOf(dead()), `no leader serves: ${ends.join(" | ")}`);
}

/** Those of a cluster that was just started whose processes are gone already, and in one line each how. */
export function endedNodes({
  directory,
  state,
  started,
}: Pick<StartedCluster, "directory" | "state" | "started">): readonly EndedNode[] {
  return started.flatMap((process) => {
    if (process.ended() === null) return [];
    const node = requireNode(state, process.name);
    return [{ node, how: describeEnd(directory, node, process) }];
  });
}

/**
 * Starts one node of the cluster and returns once its process listens, quorum or not; gives up when it comes no further for
 * `limitMs`. A node that ended over its configuration or its data gives its own exit code.
 * @throws {CliError} ALREADY_RUNNING, NO_SUCH_NODE, NO_CLUSTER, PORT_IN_USE, START_FAILED.
 */
export async function startNode(
  directory: string,
  name: string,
  limitMs: number,
  env: Environment,
  onRecovering: OnRecovering = () => undefined,
  logReader: LogReader = "program",
): Promise<ClusterNode> {
  requireCluster(directory);
  const { node, process, tls } = await withClusterLock(directory, async () => {
    const state: ClusterState = { ...requireCluster(directory), stopRequested: false };
    const found = requireNode(state, name);
    if (isRunning(directory, found)) {
      throw usageError(`${name} is running already (pid ${found.pid})`, "ALREADY_RUNNING");
    }
    await waitUntilGone(directory, [found], ENDING_LIMIT_MS);
    const options = await readNodeOptions(directory, state, found, env);
    const tls = tlsOfNodes(options, env);
    await requireFreePorts(wantedPorts([found]), FREE_PORTS);
    const started = spawnNode(directory, state, found, withLogStyle(env, options, logReader));
    writeCluster(directory, withNode(state, name, { pid: started.pid }));
    return { node: found, process: started, tls };
  });
  const recovery = new Recovery(directory, node, process, tls);
  await waitUntil(
    async () => {
      await recovery.look(PROBE_TIMEOUT_MS);
      const line = recoveryLine([recovery]);
      if (line !== null) onRecovering(line);
      return recovery.listens || recovery.hasEnded;
    },
    { limitMs, everyMs: PROBE_EVERY_MS, progress: () => recovery.mark },
  );
  if (!recovery.listens) {
    const how = describeEnd(directory, node, process);
    throw new CliError("START_FAILED", exitCodeOf([process]), `${name} does not listen: ${how}`);
  }
  const state = await updateCluster(directory, (current) => withNode(current, name, { created: true }));
  return requireNode(state, name);
}
