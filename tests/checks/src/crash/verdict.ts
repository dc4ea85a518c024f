import {
  formatHistory,
  checkLinearizability,
  checkRevisions,
  describeViolation,
  kvModel,
} from "@raftkv/checker";
import type { KvOperation } from "@raftkv/checker";
import { connect } from "@raftkv/client";
import type { NodeProcesses } from "@raftkv/kit/cluster";
import type { Writers } from "./writers.js";
import { writeFileSync } from "node:fs";
import { join } from "node:path";

const READS_AT_ONCE = 500;

export interface Verdict {
  readonly acknowledged: number;
  readonly operations: number;
  readonly errors: Readonly<Record<string, number>>;
  readonly longestStallMs: number;
  /** One `node: key` string for each acknowledged put that a replica lacks. */
  readonly missing: readonly string[];
  readonly hashes: Readonly<Record<string, string>>;
  readonly equal: boolean;
  /** A description of the violation, or null if the history is linearizable. */
  readonly anomaly: string | null;
}

/** Waits for the replicas to converge, then checks that each one holds every acknowledged put. */
async function judge(nodes: NodeProcesses, writers: Writers): Promise<Verdict> {
  const statuses = await nodes.converged(nodes.names);
  const missing: string[] = [];
  for (const name of nodes.names) missing.push(...(await missingOn(nodes, name, writers.acknowledged)));
  const history = writers.history();
  return {
    acknowledged: writers.acknowledged.size,
    operations: history.length,
    errors: Object.fromEntries(writers.errors),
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
export async function conclude(nodes: NodeProcesses, writers: Writers): Promise<Verdict> {
  let kept = false;
  try {
    const verdict = await judge(nodes, writers);
    kept = isKept(verdict);
    return verdict;
  } finally {
    if (!kept) writeFileSync(join(nodes.dir, "history.jsonl"), formatHistory(writers.history()));
  }
}

/** Uses serializable reads, so that the replica answers from its own store without consulting the leader. */
async function missingOn(
  nodes: NodeProcesses,
  name: string,
  acknowledged: ReadonlyMap<string, string>,
): Promise<string[]> {
  const client = await connect({ endpoints: [nodes.endpoint(name)], timeoutMs: 60_000 });
  const missing: string[] = [];
  try {
    const entries = [...acknowledged];
    for (let at = 0; at < entries.length; at += READS_AT_ONCE) {
      await Promise.all(
        entries.slice(at, at + READS_AT_ONCE).map(async ([key, value]) => {
          const found = await client.get(key, { consistency: "serializable" });
          if (found?.text() !== value) missing.push(`${name}: ${key}`);
        }),
      );
    }
  } finally {
    await client.close();
  }
  return missing;
}

function anomalyIn(history: readonly KvOperation[]): string | null {
  const result = checkLinearizability(history, kvModel);
  if (result.verdict === "not linearizable") return describeViolation(result.violation);
  if (result.verdict === "unknown") return `not decided for ${result.undecidedKeys.join(", ")}`;
  const revisions = checkRevisions(history);
  return revisions.ok ? null : `revisions: ${JSON.stringify(revisions.findings.slice(0, 5))}`;
}
