import {
  formatHistory,
  checkLinearizability,
  checkRevisions,
  describeViolation,
  kvModel,
} from "@raftkv/checker";
import type { KvOperation } from "@raftkv/checker";
import type { Load } from "@raftkv/jepsen-lite/run/load";
import type { NodeProcesses } from "@raftkv/kit/cluster";
import type { PutLoad } from "@raftkv/kit/harness/put-load";
import { writeFileSync } from "node:fs";
import { join } from "node:path";

export interface Verdict {
  readonly acknowledged: number;
  readonly operations: number;
  readonly errors: Readonly<Record<string, number>>;
  readonly longestStallMs: number;
  /** One line for each key that a replica lacks or has wrong. */
  readonly missing: readonly string[];
  readonly hashes: Readonly<Record<string, string>>;
  readonly equal: boolean;
  /** A description of the violation, or null if the history is linearizable. */
  readonly anomaly: string | null;
}

/** Waits for the replicas to converge, then checks that each one holds every acknowledged put. */
async function judge(nodes: NodeProcesses, writers: PutLoad, recorder: Load): Promise<Verdict> {
  const statuses = await nodes.converged(nodes.names);
  const missing: string[] = [];
  for (const name of nodes.names)
    for (const fault of await writers.faultsOn(nodes.endpoint(name))) missing.push(`${name}: ${fault}`);
  const history = recorder.history() as KvOperation[];
  return {
    acknowledged: writers.acknowledged,
    operations: history.length,
    errors: Object.fromEntries(recorder.errors),
    longestStallMs: Math.round(writers.longestStallMs),
    missing,
    hashes: Object.fromEntries(statuses.map(({ name, hash }) => [name, hash ?? "none"])),
    equal: new Set(statuses.map(({ revision, hash }) => `${revision} ${hash}`)).size === 1,
    anomaly: anomalyIn(history),
  };
}

export function isKept(verdict: Verdict): boolean {
  return verdict.missing.length === 0 && verdict.equal && verdict.anomaly === null;
}

/** Checks the run. If it failed, the history is saved next to the nodes' directories. */
export async function conclude(nodes: NodeProcesses, writers: PutLoad, recorder: Load): Promise<Verdict> {
  let kept = false;
  try {
    const verdict = await judge(nodes, writers, recorder);
    kept = isKept(verdict);
    return verdict;
  } finally {
    if (!kept) writeFileSync(join(nodes.dir, "history.jsonl"), formatHistory(recorder.history()));
  }
}

function anomalyIn(history: readonly KvOperation[]): string | null {
  const result = checkLinearizability(history, kvModel);
  if (result.verdict === "not linearizable") return describeViolation(result.violation);
  if (result.verdict === "unknown") return `not decided for ${result.undecidedKeys.join(", ")}`;
  const revisions = checkRevisions(history);
  return revisions.ok ? null : `revisions: ${JSON.stringify(revisions.findings.slice(0, 5))}`;
}
