import { inCallOrder } from "./history.js";
import type { Delete, Get, KvOperation, Put } from "./history.js";
import { validateHistory } from "./validate.js";

export interface RevisionFinding {
  readonly kind: "used twice" | "goes back";
  readonly revision: number;
  readonly operation: KvOperation;
  readonly reason: string;
}

export interface RevisionsResult {
  readonly ok: boolean;
  readonly findings: readonly RevisionFinding[];
  /** The number of changes with a reported revision. A history without any proves nothing, so it is not `ok`. */
  readonly revisions: number;
}

/**
 * Checks revisions across all keys, which the per-key linearizability check cannot do:
 * - all responses that report a revision agree on the key and the change that it belongs to;
 * - if one change was acknowledged before another was called, the first has the smaller revision.
 * @throws {HistoryError} the history is malformed or has operations other than `get`, `put` and `delete`.
 */
export function checkRevisions(history: readonly KvOperation[]): RevisionsResult {
  validateHistory(history, ["get", "put", "delete"]);
  const byCall = inCallOrder(history).filter((operation) => operation.outcome === "ok");
  const findings: RevisionFinding[] = [];
  const revisions = checkUniqueness(byCall, findings);
  checkRealTime(byCall, findings);
  return { ok: findings.length === 0 && revisions > 0, findings, revisions };
}

/** The change that a revision is known to belong to, and the operation that reported it. */
interface Use {
  readonly operation: KvOperation;
  readonly change: string;
}

/** Reports revisions that belong to two changes. Returns the number of changes that reported a revision. */
function checkUniqueness(byCall: readonly KvOperation[], findings: RevisionFinding[]): number {
  const uses = new Map<number, Use>();
  let revisions = 0;
  for (const operation of byCall) {
    if (operation.op === "get" || !isChange(operation) || operation.revision === null) continue;
    const { revision } = operation;
    revisions += 1;
    const use = uses.get(revision);
    if (use === undefined) {
      uses.set(revision, { operation, change: changeOf(operation) });
      continue;
    }
    const reason = `process ${use.operation.process} was told the same one for ${use.change}`;
    findings.push({ kind: "used twice", revision, operation, reason });
  }
  for (const get of byCall) {
    if (get.op !== "get" || get.value === null || get.modRevision === null) continue;
    const change = changeOf(get);
    const use = uses.get(get.modRevision);
    if (use === undefined) uses.set(get.modRevision, { operation: get, change });
    else if (use.change !== change)
      findings.push({
        kind: "used twice",
        revision: get.modRevision,
        operation: get,
        reason: `it shows ${change}, but process ${use.operation.process} was told it for ${use.change}`,
      });
  }
  return revisions;
}

/** Returns true if the operation certainly created a revision. A delete of a missing key does not. */
function isChange(operation: Put | Delete): boolean {
  return operation.op === "put" || operation.deleted === true;
}

function changeOf(operation: Put | Delete | Get): string {
  const key = JSON.stringify(operation.key);
  return operation.op === "delete"
    ? `the delete of ${key}`
    : `a put of ${JSON.stringify(operation.value)} to ${key}`;
}

/** Compares each write's revision with the highest one that was reported before the write was called. */
function checkRealTime(byCall: readonly KvOperation[], findings: RevisionFinding[]): void {
  const byReturn = [...byCall].sort((a, b) => (a.return ?? 0) - (b.return ?? 0));
  let returnedCount = 0;
  let highest: { revision: number; operation: KvOperation } | null = null;
  for (const operation of byCall) {
    for (; returnedCount < byReturn.length; returnedCount += 1) {
      const earlier = byReturn[returnedCount] as KvOperation;
      if ((earlier.return ?? 0) >= operation.call) break;
      const revision = reportedRevision(earlier);
      if (revision !== null && (highest === null || revision > highest.revision))
        highest = { revision, operation: earlier };
    }
    if (operation.op === "get" || operation.revision === null || highest === null) continue;
    const { revision } = operation;
    if (isChange(operation) ? revision > highest.revision : revision >= highest.revision) continue;
    const reason = `process ${highest.operation.process} had been told ${highest.revision} before this was called`;
    findings.push({ kind: "goes back", revision, operation, reason });
  }
}

/** Returns the largest revision that this response proves to exist. */
function reportedRevision(operation: KvOperation): number | null {
  return operation.op === "get" ? operation.modRevision : operation.revision;
}
