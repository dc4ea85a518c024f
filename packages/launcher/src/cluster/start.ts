// Spawns the node processes of a local cluster, all of them or one, and waits until they serve.
import type { NodeOptions } from "@raftkv/node";
import { existsSync, readdirSync } from "node:fs";
import { CliError, EXIT, formatDuration, isExitCode, usageError } from "@raftkv/base/command";
import type { ExitCode } from "@raftkv/base/command";
import type { Tls } from "../probe/tls.js";
import {
  isForeignFile,
  nodeLogPath,
  readCluster,
  requireCluster,
  requireNode,
  updateCluster,
  withNode,
  writeCluster,
} from "../cluster-dir/directory.js";
import { withClusterLock } from "../cluster-dir/lock.js";
import type { ClusterNode, ClusterState } from "../cluster-dir/directory.js";
import { makeDirectory, removeEmpty } from "../cluster-dir/make-directory.js";
import { backupVariables, withLogStyle, withRemembered } from "./node-environment.js";
import type { Environment } from "./node-environment.js";
import { checkResumed, checkWish, planCluster, wantedPorts } from "./plan.js";
import type { ClusterWish } from "./plan.js";
import { requireFreePorts } from "./ports.js";
import { probeReady } from "../probe/probe.js";
import { Recovery, lateLine, recoveryLine } from "./recovery.js";
import { identityOf, isPaused } from "../cluster-dir/process.js";
import { isRunning, runningNodes, waitUntilGone } from "../cluster-dir/running.js";
import { describeEnd, readNodeOptions, spawnNode } from "./spawn.js";
import type { Caller, StartedNode } from "./spawn.js";
import { waitUntil } from "../cluster-dir/wait.js";

/** A node can take one second to report that it is not ready, so a probe must wait longer than that. */
const PROBE_TIMEOUT_MS = 1_500;
const PROBE_EVERY_MS = 50;
/** How long to wait for a node that was just killed to release its ports. */
const ENDING_LIMIT_MS = 5_000;

const CHOOSE_PORTS_ADVICE = "choose other ports with --client-port and --peer-port; 0 picks free ones";
const RELEASE_PORTS_ADVICE = "this cluster must use these ports: stop the processes that hold them";

/** A cluster whose processes have been spawned but may not be serving yet. */
export interface StartedCluster {
  readonly directory: string;
  readonly state: ClusterState;
  readonly resumed: boolean;
  readonly started: readonly StartedNode[];
  readonly tls: Tls | null;
  readonly servesEtcd: boolean;
  readonly servesConsole?: boolean;
  readonly fsmSyncMode?: NodeOptions["fsmSyncMode"];
}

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
  throw usageError(`the cluster in ${directory} is already running: ${names}${hint}`, "ALREADY_RUNNING");
}

function refuseForeignFiles(directory: string): void {
  const content = existsSync(directory) ? readdirSync(directory).filter(isForeignFile) : [];
  if (content.length === 0) return;
  throw usageError(
    `${directory} holds no cluster, but it is not empty (${content[0]} …): choose another --dir`,
    "NOT_EMPTY",
  );
}

/**
 * Spawns all nodes of the cluster in `directory`, creating the cluster if needed. It does not wait for a leader.
 * @throws {CliError} ALREADY_RUNNING, PORT_IN_USE, USAGE, NOT_EMPTY, BAD_CLUSTER_FILE, BAD_DIRECTORY, CLUSTER_BUSY.
 */
export async function startCluster(
  directory: string,
  wish: ClusterWish,
  caller: Caller,
): Promise<StartedCluster> {
  checkWish(wish);
  const createdDirectories = makeDirectory(directory);
  try {
    return await startUnderLock(directory, wish, caller);
  } catch (error) {
    removeEmpty(createdDirectories);
    throw error;
  }
}

function startUnderLock(directory: string, wish: ClusterWish, caller: Caller): Promise<StartedCluster> {
  return withClusterLock(directory, async () => {
    const savedState = readCluster(directory);
    if (savedState === null) refuseForeignFiles(directory);
    else {
      refuseRunning(directory, savedState);
      checkResumed(directory, savedState, wish);
      await waitUntilGone(directory, savedState.nodes, ENDING_LIMIT_MS);
    }
    const { nodes } = savedState ?? (await planCluster(wish));
    const env = withRemembered(caller.env, savedState);
    const draft: ClusterState = { nodes, stopRequested: false, settings: wish.settings ?? {} };
    const { nodeEnv, plan, ...settings } = await readSettings(directory, draft, { ...caller, env });
    await requireFreePorts(
      wantedPorts(plan.nodes),
      savedState === null ? CHOOSE_PORTS_ADVICE : RELEASE_PORTS_ADVICE,
    );
    // The plan is written before any node is spawned, so that an interrupted start can be resumed.
    writeCluster(directory, plan);
    const started: StartedNode[] = [];
    let state: ClusterState = plan;
    for (const node of plan.nodes) {
      const process = spawnNode(directory, plan, node, { ...caller, env: nodeEnv });
      started.push(process);
      state = withNode(state, node.name, { pid: process.pid, identity: identityOf(process.pid, directory) });
      writeCluster(directory, state);
    }
    return { directory, state, resumed: savedState !== null, started, ...settings };
  });
}

/** What follows from the nodes' options. It is the same for every node, since they differ only in name and address. */
interface Settings {
  readonly plan: ClusterState;
  readonly tls: Tls | null;
  readonly nodeEnv: Environment;
  readonly servesEtcd: boolean;
  readonly servesConsole: boolean;
  readonly fsmSyncMode?: NodeOptions["fsmSyncMode"];
}

/** Reads the options of every node, so that a mistake is reported before any node is spawned. */
async function readSettings(directory: string, draft: ClusterState, caller: Caller): Promise<Settings> {
  const { env, logReader } = caller;
  let settings: Settings = { plan: draft, tls: null, nodeEnv: env, servesEtcd: true, servesConsole: true };
  for (const node of draft.nodes) {
    const plan: ClusterState = settings.plan;
    const options = await readNodeOptions(directory, plan, node, env);
    const tls = tlsOfNodes(options, caller);
    const nodeEnv = withLogStyle(env, options, logReader);
    const backup = backupVariables(env, options);
    const { fsmSyncMode } = options;
    // A mode from a settings file is not remembered, because it would override later changes to that file.
    const mode = fsmSyncMode === "sync" && env["FSM_SYNC_MODE"] !== undefined ? { fsmSyncMode } : {};
    settings = {
      plan: { ...plan, ...mode, ...(backup === undefined ? {} : { backup }) },
      fsmSyncMode,
      tls,
      nodeEnv,
      servesEtcd: options.etcdApi !== "off",
      servesConsole: options.console !== "off",
    };
  }
  return settings;
}

/** The exit codes of a node that cannot serve. The command that started the node exits with the same code. */
const NODE_EXITS: readonly number[] = [
  EXIT.usage,
  EXIT.notYet,
  EXIT.brokenInvariant,
  EXIT.storageFailed,
  EXIT.directoryInUse,
  EXIT.dataDamaged,
  EXIT.removed,
];

/** Returns the nodes' exit code if they all share one of `NODE_EXITS`, and `EXIT.unavailable` otherwise. */
function exitCodeOf(nodes: readonly StartedNode[]): ExitCode {
  const codes = new Set(nodes.map((node) => node.ended()?.code ?? null));
  const [code] = codes;
  return codes.size === 1 && isExitCode(code) && NODE_EXITS.includes(code) ? code : EXIT.unavailable;
}

/** Removed nodes do not count towards the cluster's size. */
function hasLostMajority(started: readonly StartedNode[]): boolean {
  const aliveCount = started.filter((node) => node.ended() === null).length;
  const size = started.filter((node) => node.ended()?.code !== EXIT.removed).length;
  return aliveCount < Math.floor(size / 2) + 1;
}

/** Follows the startup of a whole cluster, first until a leader serves, and then until every node has settled. */
class Startup {
  isLeaderServing = false;
  /** Each of them follows one node's startup. */
  readonly #recoveries: readonly Recovery[];
  readonly #tls: Tls | null;
  /** The cluster's members according to the first ready node. The list is empty until then. */
  #members: Recovery["members"] = [];

  constructor(recoveries: readonly Recovery[], tls: Tls | null) {
    this.#recoveries = recoveries;
    this.#tls = tls;
  }

  async poll(): Promise<void> {
    for (const recovery of this.#recoveries) {
      if (recovery.hasEnded) continue;
      await recovery.poll(PROBE_TIMEOUT_MS);
      if (!recovery.listens || this.isLeaderServing) continue;
      const ready = await probeReady(recovery.node.client, PROBE_TIMEOUT_MS, this.#tls);
      if (!ready.ok) continue;
      this.isLeaderServing = true;
      // A ready node has applied all committed entries, so its member list is current.
      await recovery.poll(PROBE_TIMEOUT_MS);
      this.#members = recovery.members;
    }
  }

  /**
   * The other nodes are awaited too, so that each can be recorded as initialized. One that is no member any more will
   * soon exit, and is awaited until then, so that the command does not report it as running.
   */
  isComplete(): boolean {
    const hasSettled = (node: Recovery): boolean =>
      node.hasEnded || (node.isInUse && !node.isLeftOutOf(this.#members));
    return this.isLeaderServing && this.#recoveries.every(hasSettled);
  }

  /**
   * The time limit restarts whenever this mark changes. It is constant once a leader is serving, because client writes
   * keep changing the applied indexes, and the command would then wait forever for a hung node.
   */
  progressMark(): string {
    return this.isLeaderServing ? "serving" : this.#recoveries.map(({ mark }) => mark).join();
  }
}

export interface ServingWait {
  /** The longest wait without progress. It also limits the wait for the other nodes once a leader is serving. */
  readonly limitMs: number;
  readonly signal: AbortSignal;
  readonly onRecovering?: OnRecovering;
}

/** Receives a one-line progress report on every poll while nodes are recovering. */
export type OnRecovering = (line: string) => void;

/**
 * Waits until a leader is serving, and records which nodes have initialized their data directories. Throws START_FAILED
 * if fewer than a majority are alive. Returns a message about the nodes that do not answer yet, or null.
 */
export async function waitUntilServing(
  { directory, state, started, tls }: StartedCluster,
  { limitMs, signal, onRecovering = () => undefined }: ServingWait,
): Promise<string | null> {
  const exitedNodes = (): StartedNode[] => started.filter((node) => node.ended() !== null);
  const recoveries = started.map((node) => new Recovery(directory, requireNode(state, node.name), node, tls));
  const startup = new Startup(recoveries, tls);
  await waitUntil(
    async () => {
      await startup.poll();
      const line = startup.isLeaderServing ? null : recoveryLine(recoveries);
      if (line !== null) onRecovering(line);
      return signal.aborted || hasLostMajority(started) || startup.isComplete();
    },
    { limitMs, everyMs: PROBE_EVERY_MS, progress: () => startup.progressMark() },
  );
  await updateCluster(directory, (current) =>
    recoveries
      .filter(({ isInUse }) => isInUse)
      .reduce((next, { node }) => withNode(next, node.name, { created: true }), current),
  );
  if (startup.isLeaderServing || signal.aborted) return lateLine(recoveries);
  if (exitedNodes().length === 0) {
    const message = `no leader is serving, and no node made progress within ${formatDuration(limitMs)}`;
    const logs = nodeLogPath(directory, "n*");
    throw new CliError("START_FAILED", EXIT.unavailable, `${message}; their logs are ${logs}`);
  }
  const ends = endedNodes({ directory, state, started }).map(({ node, how }) => `${node.name}: ${how}`);
  throw new CliError("START_FAILED", exitCodeOf(exitedNodes()), `no leader is serving: ${ends.join(" | ")}`);
}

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
 * Starts one node and returns once it listens, with or without a quorum. Gives up after `limitMs` without progress. If
 * the node exits because of its configuration or its data, the error carries the node's exit code.
 * @throws {CliError} ALREADY_RUNNING, NO_SUCH_NODE, NO_CLUSTER, PORT_IN_USE, START_FAILED.
 */
export async function startNode(
  directory: string,
  name: string,
  limitMs: number,
  caller: Caller,
  onRecovering: OnRecovering = () => undefined,
): Promise<ClusterNode> {
  requireCluster(directory);
  const { node, process, tls } = await withClusterLock(directory, async () => {
    const state: ClusterState = { ...requireCluster(directory), stopRequested: false };
    const nodeToStart = requireNode(state, name);
    if (isRunning(directory, nodeToStart)) {
      const hint = isPaused(nodeToStart.pid)
        ? `, but paused: \`raftkv cluster kill ${name} --signal SIGCONT\` resumes it`
        : "";
      throw usageError(`${name} is already running (pid ${nodeToStart.pid})${hint}`, "ALREADY_RUNNING");
    }
    await waitUntilGone(directory, [nodeToStart], ENDING_LIMIT_MS);
    const env = withRemembered(caller.env, state);
    const options = await readNodeOptions(directory, state, nodeToStart, env);
    const tls = tlsOfNodes(options, caller);
    await requireFreePorts(wantedPorts([nodeToStart]), RELEASE_PORTS_ADVICE);
    const started = spawnNode(directory, state, nodeToStart, {
      ...caller,
      env: withLogStyle(env, options, caller.logReader),
    });
    const identity = identityOf(started.pid, directory);
    writeCluster(directory, withNode(state, name, { pid: started.pid, identity }));
    return { node: nodeToStart, process: started, tls };
  });
  const recovery = new Recovery(directory, node, process, tls);
  await waitUntil(
    async () => {
      await recovery.poll(PROBE_TIMEOUT_MS);
      const line = recoveryLine([recovery]);
      if (line !== null) onRecovering(line);
      return recovery.listens || recovery.hasEnded;
    },
    { limitMs, everyMs: PROBE_EVERY_MS, progress: () => recovery.mark },
  );
  if (!recovery.listens) {
    const how = describeEnd(directory, node, process);
    throw new CliError("START_FAILED", exitCodeOf([process]), `${name} did not start: ${how}`);
  }
  const state = await updateCluster(directory, (current) => withNode(current, name, { created: true }));
  return requireNode(state, name);
}

/** Returns the TLS settings for probing the started nodes, or null. Throws USAGE if a client certificate is missing. */
export function tlsOfNodes({ clientCertificates }: NodeOptions, caller: Caller): Tls | null {
  if (clientCertificates === null) return null;
  const tls = caller.findTls?.();
  if (clientCertificates.ca !== null && tls?.cert === undefined)
    throw usageError(
      "the nodes require a client certificate: set RAFTKV_CERT and RAFTKV_KEY for this command",
    );
  // The command recognizes its own nodes by the pid in their status, so it need not verify their certificates.
  return { ...tls, rejectUnauthorized: false };
}
