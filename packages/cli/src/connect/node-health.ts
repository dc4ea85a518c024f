// Judges one node for `raftkv health`. The node names its *condition* at `/reached`, and the table `CONDITIONS` says
// what each condition means.
import { setTimeout as sleep } from "node:timers/promises";
import { CONDITIONS } from "@raftkv/node/internal/light";
import type { Answers } from "@raftkv/node/internal/light";
import { httpRequest, probeReason } from "@raftkv/launcher";
import type { HttpAnswer, Probe, Question, Route } from "@raftkv/launcher";
import type { NodeRow } from "./node-table.js";
import type { Sighting } from "./one-process.js";
import { askReached, reachedIn } from "./own-answer.js";

/** Members that have just started connect to each other within this time. */
const CONNECT_MS = 1_000;

/** A row of the command's table. `healthy` means only that the node is alive, and `ready` that it serves linearizable reads. */
export interface Health {
  readonly name: string | null;
  readonly endpoint: string;
  readonly reachable: boolean;
  readonly healthy: boolean;
  readonly ready: boolean;
  /** Why the command fails for this node, or null. */
  readonly reason: string | null;
}

export interface NodeReport {
  readonly health: Health;
  /** A line for the operator that does not fail the command, or null. */
  readonly warning: string | null;
  /** The process that has answered, or null if none has. */
  readonly sighting: Sighting | null;
}

export async function judgeNode(row: NodeRow, question: Question): Promise<NodeReport> {
  const { denial, endpoint, name } = row;
  // A node that requires a login for its status can still be probed, because the probes need no login.
  const reachable = row.reachable || denial === "UNAUTHENTICATED" || denial === "PERMISSION_DENIED";
  if (!reachable) {
    const health = { name, endpoint, reachable, healthy: false, ready: false, reason: row.reason };
    return { health, warning: null, sighting: null };
  }

  const [answer, route] = await askCondition(row, question);
  const { condition, node, reason: statedReason } = reachedIn(answer);
  const liveness = await askLiveness(route, question);
  const meaning = (CONDITIONS as Record<string, Answers>)[condition ?? ""];
  let verdict: Pick<Health, "ready" | "reason">;
  if (meaning !== undefined) {
    // `command` says whether this command passes. A node gives a reason with every condition that fails it.
    verdict = { ready: meaning.ready, reason: meaning.command ? null : String(statedReason) };
  } else if (answer.ok) {
    // A newer node is in a condition that this version does not know, and says if something is wrong.
    verdict = { ready: statedReason === undefined, reason: statedReason ?? null };
  } else {
    verdict = { ready: false, reason: liveness.failure ?? answer.reason };
  }

  const healthy = meaning?.health ?? liveness.failure === null;
  const hasNews = liveness.remark !== null && liveness.remark !== verdict.reason;
  return {
    health: { name, endpoint, reachable, healthy, ...verdict },
    warning: hasNews ? `${name ?? endpoint} says: ${liveness.remark}` : null,
    sighting: { endpoint, route, node },
  };
}

/** Asks for the node's condition. A node that has not met all other voters yet is asked once more, a moment later. */
async function askCondition(row: NodeRow, question: Question): Promise<[Probe<HttpAnswer>, Route]> {
  const [answer, route] = await askReached(row, question);
  if (reachedIn(answer).condition !== "unreached") return [answer, route];
  await sleep(CONNECT_MS);
  return askReached(row, question);
}

/** Asks `/health`. `failure` says why that probe has failed. `remark` is what a probe that has passed says besides. */
async function askLiveness(
  route: Route,
  question: Question,
): Promise<{ failure: string | null; remark: string | null }> {
  const answer = await httpRequest(route, "/health", question);
  if (!answer.ok) return { failure: answer.reason, remark: null };
  const { body, status } = answer.value;
  const text = probeReason(body) || null;
  return status === 200
    ? { failure: null, remark: text }
    : { failure: text ?? `HTTP ${status}`, remark: null };
}
