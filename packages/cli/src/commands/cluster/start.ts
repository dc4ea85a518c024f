import { dirname, relative } from "node:path";
import { ignoredVariables } from "@raftkv/node/internal/light";
import { shellWord } from "@raftkv/node/visible-text";
import {
  endedNodes,
  findCluster,
  listenForStop,
  readClusterOrNull,
  startCluster,
  stopNodes,
  stopProcesses,
  waitUntilServing,
  watchNodes,
} from "@raftkv/launcher";
import type { ClusterNode, ClusterWish, EndedNode, StartedCluster, StopSignal } from "@raftkv/launcher";
import type { Context, ExitCode } from "@raftkv/base/command";
import { CliError, EXIT, counted, formatDuration } from "@raftkv/base/command";
import { callerOf } from "../../connect/caller.js";
import { say, sayJson, sayTable } from "../../output/output.js";
import { throttled } from "../../output/progress-lines.js";

export interface ClusterStartOptions {
  readonly directory: string;
  readonly wish: ClusterWish;
  readonly detach: boolean;
  readonly json: boolean;
  readonly timeoutMs: number;
}

async function sayServing(
  context: Context,
  cluster: StartedCluster,
  ended: readonly EndedNode[],
  options: ClusterStartOptions,
): Promise<void> {
  const { directory, state } = cluster;
  const nodes = state.nodes.map(({ name, pid, client, peer }) => {
    const running = !ended.some(({ node }) => node.name === name);
    return { name, pid: running ? pid : null, client, peer, running };
  });
  // A dead node is only a warning, because the cluster serves without it.
  for (const { node, how } of ended) context.err.write(`warning: ${node.name} is not running: ${how}\n`);
  const address = cluster.servesConsole === true ? nodes.find(({ running }) => running)?.client : undefined;
  const consoleUrl =
    address === undefined ? null : `${cluster.tls === null ? "http" : "https"}://${address}/`;
  if (options.json) {
    sayJson(context, { directory, nodes, console: consoleUrl });
    return;
  }
  const heads = ["name", "pid", "client", "peer", "running"];
  const rows = nodes.map((node) => [node.name, node.pid, node.client, node.peer, node.running]);
  await sayTable(context, heads, rows);
  const steps = nextSteps(context, directory, nodes, options.detach);
  const hints = [
    ...(consoleUrl === null ? [] : [`In a browser: ${consoleUrl}`]),
    ...(cluster.servesEtcd && steps.length > 0 ? [etcdctlLine(nodes, cluster.tls !== null)] : []),
  ];
  if (hints.length > 0) say(context, `\n${hints.join("\n")}`);
  for (const line of steps) say(context, line);
}

/** Returns an etcdctl example. It is not part of `nextSteps`, because etcdctl may not be installed. */
function etcdctlLine(nodes: readonly { client: string; running: boolean }[], hasTls: boolean): string {
  const endpoints = nodes
    .filter(({ running }) => running)
    .map(({ client }) => (hasTls ? `https://${client}` : client));
  return `For etcd's clients: etcdctl --endpoints ${endpoints.join(",")} put greeting hello`;
}

/** Returns the --dir flag for a suggested command, or "" if commands find the cluster without it. */
function directoryFlag(context: Context, directory: string): string {
  if (findCluster(context.cwd) === directory) return "";
  const relativePath = relative(context.cwd, directory);
  return ` --dir ${shellWord(relativePath === "" || relativePath.startsWith("..") ? directory : relativePath)}`;
}

/** Returns example commands that the user can paste into a terminal. They refer only to running nodes. */
export function nextSteps(
  context: Context,
  directory: string,
  nodes: readonly (Pick<ClusterNode, "name" | "client"> & { readonly running: boolean })[],
  detach: boolean,
): readonly string[] {
  const command = context.commandName;
  if (command === null) return [];
  const isDefaultCluster = findCluster(context.cwd) === directory;
  const running = nodes.filter((node) => node.running);
  const endpoints = running.map(({ client }) => client);
  const name = running[0]?.name;
  const dir = directoryFlag(context, directory);
  return [
    "",
    detach ? "Now type:" : "Now type, in another terminal:",
    "",
    ...(isDefaultCluster ? [] : [`  export RAFTKV_ENDPOINTS=${endpoints.join(",")}`]),
    `  ${command} kv put greeting hello`,
    `  ${command} kv get greeting`,
    `  ${command} status`,
    `  ${command} cluster kill ${name}${dir}`,
    `  ${command} kv get greeting`,
    `  ${command} cluster start-node ${name}${dir}`,
    detach ? `  ${command} cluster stop${dir}` : "",
  ];
}

function notesOn({ cwd, env }: Context, { directory, fsmSyncMode, resumed }: StartedCluster): string[] {
  const synced = fsmSyncMode === "sync" ? "the log and to the store" : "the log, which can rebuild the store";
  const notes = ignoredVariables(env).map((warning) => `warning: ${warning}`);
  const above = !resumed && findCluster(cwd) === directory ? findCluster(dirname(cwd)) : null;
  if (above !== null && above !== directory)
    notes.push(
      `note: this cluster is new and empty, and commands in this folder now use it instead of the one in ${above}; ` +
        `to go back, run \`raftkv cluster stop\` and delete ${directory}`,
    );
  return [...notes, `FSM_SYNC_MODE=${fsmSyncMode}: every write is synced to ${synced}`];
}

function warnOfSlowNodes(context: Context, limitMs: number): (names: readonly string[]) => void {
  return (names) =>
    void context.err.write(`${names.join(", ")} did not stop within ${formatDuration(limitMs)}: killing\n`);
}

/** Stops the nodes after the cluster file was deleted or damaged, when only this process still knows their pids. */
async function stopWithoutClusterFile(
  context: Context,
  directory: string,
  nodes: readonly ClusterNode[],
  limitMs: number,
): Promise<never> {
  context.err.write(`the cluster file in ${directory} is gone or damaged: stopping …\n`);
  const { left } = await stopProcesses(directory, nodes, limitMs, warnOfSlowNodes(context, limitMs));
  const stopped = left.length === 0 ? "its nodes were stopped" : "not all of its nodes could be stopped";
  throw new CliError(
    "CLUSTER_LOST",
    EXIT.refused,
    `the cluster file in ${directory} was removed or damaged while the cluster ran; ${stopped}`,
  );
}

async function stopAll(
  context: Context,
  directory: string,
  nodes: readonly ClusterNode[],
  limitMs: number,
): Promise<ExitCode> {
  if (readClusterOrNull(directory) === null)
    return stopWithoutClusterFile(context, directory, nodes, limitMs);
  const result = await stopNodes(directory, limitMs, warnOfSlowNodes(context, limitMs));
  if (result.left.length > 0) {
    throw new CliError("STILL_RUNNING", EXIT.unavailable, `${result.left.join(", ")} could not be stopped`);
  }
  return EXIT.done;
}

async function startAndSupervise(
  context: Context,
  options: ClusterStartOptions,
  stop: StopSignal,
): Promise<number> {
  const { signal } = stop;
  const { directory, timeoutMs } = options;
  const report = (line: string): void => void context.err.write(`${line}\n`);
  const cluster = await startCluster(
    directory,
    options.wish,
    callerOf(context, options.json ? "program" : "person"),
  );
  const size = counted(cluster.state.nodes.length, "node");
  report(`${cluster.resumed ? "resuming" : "starting"} ${size} in ${directory} …`);
  for (const line of notesOn(context, cluster)) report(line);
  let lateNodesMessage: string | null = null;
  try {
    const onRecovering = throttled(report);
    lateNodesMessage = await waitUntilServing(cluster, { limitMs: timeoutMs, signal, onRecovering });
  } catch (error) {
    await stopAll(context, directory, cluster.state.nodes, timeoutMs);
    throw error;
  }
  let nodes = cluster.state.nodes;
  // An interrupted start exits with an error, so that `cluster start --detach && …` does not continue.
  const signalExitCode = stop.exitCode();
  if (signalExitCode === null) {
    // A node that is still starting is not an error, because the cluster serves without it.
    if (lateNodesMessage !== null) report(lateNodesMessage);
    const ended = endedNodes(cluster);
    await sayServing(context, cluster, ended, options);
    if (options.detach) return EXIT.done;
    report("The cluster is up. Ctrl-C stops it.");
    const alreadyDown = new Set(ended.map(({ node }) => node.name));
    const end = await watchNodes(cluster, alreadyDown, signal, report);
    nodes = end.nodes;
    if (end.why === "lost") return stopWithoutClusterFile(context, directory, nodes, timeoutMs);
    if (end.why === "stopped") {
      report("the cluster was stopped");
      return EXIT.done;
    }
  }
  report("stopping …");
  const code = await stopAll(context, directory, nodes, timeoutMs);
  report("stopped");
  return signalExitCode ?? code;
}

/** Starts the cluster and prints its addresses. Unless detached, supervises it until a signal stops it. */
export async function runCluster(context: Context, options: ClusterStartOptions): Promise<number> {
  (await import("@raftkv/node/internal/platform")).checkPlatform();
  const stop = listenForStop();
  try {
    return await startAndSupervise(context, options, stop);
  } finally {
    stop.close();
  }
}
