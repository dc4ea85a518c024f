import { setTimeout as pause } from "node:timers/promises";
import type { Context } from "@raftkv/base/command";
import { CliError, EXIT } from "@raftkv/base/command";
import { httpRequest, probeReason } from "@raftkv/launcher";
import type { ClusterOptions } from "./cluster-request.js";
import { namedCluster } from "./endpoints.js";
import { readNodeRows, requireAccess, requireOneCluster } from "./node-table.js";
import type { NodeRow } from "./node-table.js";
import { nodeAccess } from "./node-access.js";

const ASK_AGAIN_MS = 100;

export interface LeaderPost<Answer> {
  readonly path: string;
  /** The start of the error message if the request never succeeds. */
  readonly otherwise: string;
  /** Called with the nodes' statuses before each attempt. It may throw to give up. */
  readonly onRows: (rows: readonly NodeRow[]) => void;
  readonly isDone?: (answer: Answer) => boolean;
}

/** Repeats a request to the current leader until it has succeeded. @throws {CliError} UNAVAILABLE after the timeout. */
export async function postToLeader<Answer>(
  context: Context,
  argv: ClusterOptions,
  { isDone, onRows, otherwise, path }: LeaderPost<Answer>,
): Promise<Answer> {
  const { access, endpoints } = await nodeAccess(context, argv);
  const { timeoutMs } = access;
  let why = "there is no leader";
  for (const endMs = performance.now() + timeoutMs; performance.now() < endMs; await pause(ASK_AGAIN_MS)) {
    // A member that never answers must leave time to repeat the request.
    const rows = await readNodeRows(endpoints, { ...access, timeoutMs: Math.ceil(timeoutMs / 3) });
    requireAccess(rows);
    requireOneCluster(rows, namedCluster(argv, context.env));
    onRows(rows);
    for (const { route } of rows.filter(({ status }) => status?.role === "leader")) {
      const answer = await httpRequest(route, path, { ...access, method: "POST" });
      if (!answer.ok) requireAccess([answer]);
      why = answer.ok ? (probeReason(answer.value.body) ?? "the leader has not committed it") : answer.reason;
      if (!answer.ok || answer.value.status !== 200) continue;
      const found = JSON.parse(answer.value.body) as Answer;
      if (isDone?.(found) !== false) return found;
    }
  }
  throw new CliError("UNAVAILABLE", EXIT.unavailable, `${otherwise}: ${why}`);
}
