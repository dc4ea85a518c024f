// Brings a node of the local cluster back. One that has lost its votes and its log returns as a new member (R25).
import { setTimeout as sleep } from "node:timers/promises";
import { ignoredVariables } from "@raftkv/node/internal/light";
import {
  clusterIdIn,
  isRunning,
  isWiped,
  probeOk,
  readNodeOptions,
  requireCluster,
  requireNode,
  runningNodes,
  startNode,
  tlsOfNodes,
  waitUntil,
  withRemembered,
} from "@raftkv/launcher";
import type { ClusterNode, LogReader } from "@raftkv/launcher";
import type { Context } from "@raftkv/base/command";
import { CliError, EXIT, reportOf, usageError } from "@raftkv/base/command";
import { NO_TLS_FLAGS, callerOf } from "../../connect/caller.js";
import { withClient } from "../../connect/cluster-request.js";
import { throttled } from "../../output/progress-lines.js";

const POLL_MS = 200;

interface Start {
  readonly directory: string;
  readonly name: string;
  readonly limitMs: number;
  readonly reader: LogReader;
}

async function replaceMember(context: Context, { directory, limitMs, name }: Start): Promise<void> {
  const state = requireCluster(directory);
  const endpoints = runningNodes(directory, state)
    .map(({ client }) => client)
    .join();
  const failed = (why: string): Error =>
    usageError(`${name} can only rejoin through a running majority: ${why}`, "START_FAILED");
  if (endpoints === "") throw failed("no other node is running");
  const clusterId = clusterIdIn(directory, state) ?? undefined;
  const options = { ...NO_TLS_FLAGS, endpoints, clusterId, timeout: `${limitMs}ms`, json: false };
  for (const endMs = performance.now() + limitMs; ; await sleep(POLL_MS)) {
    try {
      await withClient(context, options, (client) => client.members.replace(name));
      return;
    } catch (error) {
      const { code, message } = reportOf(error);
      // The usual advice names options that this command does not have.
      if (["UNAUTHENTICATED", "PERMISSION_DENIED"].includes(code) || "lacksPassword" in (error as Error))
        throw failed("users are on, so set RAFTKV_USER=root and RAFTKV_PASSWORD_FILE");
      // The leader refuses until it has noticed that the old process is gone.
      if (code !== "MEMBER_EXISTS" || performance.now() > endMs) throw failed(message);
    }
  }
}

/** A node without data comes last, because it needs a running majority. */
export function stoppedNodes(directory: string): string[] {
  const stopped = requireCluster(directory).nodes.filter((node) => !isRunning(directory, node));
  if (stopped.length === 0) throw usageError("all nodes are already running", "ALREADY_RUNNING");
  return stopped
    .sort((a, b) => Number(isWiped(directory, a)) - Number(isWiped(directory, b)))
    .map(({ name }) => name);
}

export async function bringBack(context: Context, start: Start): Promise<ClusterNode> {
  const { directory, limitMs, name, reader } = start;
  const { env } = context;
  const caller = callerOf(context, reader);
  const report = (line: string): void => void context.err.write(`${line}\n`);
  const state = requireCluster(directory);
  const node = requireNode(state, name);
  const options = await readNodeOptions(directory, state, node, withRemembered(env, state));
  for (const warning of ignoredVariables(env)) report(`warning: ${warning}`);
  if (env["FSM_SYNC_MODE"]?.trim() && options.fsmSyncMode !== (state.fsmSyncMode ?? "nosync"))
    report(`note: FSM_SYNC_MODE=${options.fsmSyncMode} applies only to this start of ${name}`);
  const joinsByItself = options.auto === true || options.start === "join";
  if (joinsByItself || isRunning(directory, node) || !isWiped(directory, node))
    return startNode(directory, name, limitMs, caller, throttled(report));
  report(`${name}'s data directory is empty, so it rejoins as a new member and copies the data …`);
  await replaceMember(context, start);
  const started = await startNode(
    directory,
    name,
    limitMs,
    { ...caller, env: { ...env, RAFTKV_JOIN: "true" } },
    throttled(report),
  );
  const question = { timeoutMs: limitMs, tls: tlsOfNodes(options, caller) };
  const votes = async () => (await probeOk(node.client, "/voting", question)).ok;
  if (await waitUntil(votes, { limitMs, everyMs: POLL_MS })) return started;
  throw new CliError(
    "START_FAILED",
    EXIT.unavailable,
    `${name} is running, but does not vote yet: see \`raftkv member list\``,
  );
}
