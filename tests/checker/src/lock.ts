import { endOf, splitByKey } from "./history.js";
import type { Acquire, Guarded, LockOperation, Release } from "./history.js";
import { validateHistory } from "./validate.js";

export interface LockFinding {
  readonly kind:
    | "token used twice"
    | "token goes back"
    | "held twice"
    | "stale token accepted"
    | "unknown token";
  readonly key: string;
  readonly operation: LockOperation;
  readonly reason: string;
}

export interface LockOptions {
  /** True if a lock can expire with its lease. Overlapping holders are then allowed, and only tokens are checked. */
  readonly expires: boolean;
}

export interface LockResult {
  readonly ok: boolean;
  readonly findings: readonly LockFinding[];
  /** The number of successful acquisitions. A history without any proves nothing, so it is not `ok`. */
  readonly acquired: number;
  /** The numbers of accesses that the protected resource accepted and rejected. */
  readonly accepted: number;
  readonly refused: number;
}

type Acquisition = Acquire & { readonly token: number };

/**
 * Checks a lock with fencing tokens. Each acquisition must get a unique token, later acquisitions must get larger
 * tokens, and the protected resource must reject a token once it has accepted a larger one.
 * @throws {HistoryError} the history is malformed or has operations other than `acquire`, `release` and `guarded`.
 */
export function checkLock(history: readonly LockOperation[], { expires }: LockOptions): LockResult {
  validateHistory(history, ["acquire", "release", "guarded"]);
  const findings: LockFinding[] = [];
  const counts = { acquired: 0, accepted: 0, refused: 0 };
  for (const [key, operations] of splitByKey(history)) {
    const acquisitions = operations.filter(
      (operation): operation is Acquisition =>
        operation.op === "acquire" && operation.outcome === "ok" && operation.token !== null,
    );
    const uses = operations.filter((operation) => operation.op === "guarded");
    const accepted = uses.filter((use) => use.outcome === "ok" && use.accepted === true);
    counts.acquired += acquisitions.length;
    counts.accepted += accepted.length;
    counts.refused += uses.filter((use) => use.outcome === "ok" && use.accepted === false).length;
    const report = (kind: LockFinding["kind"], operation: LockOperation, reason: string): void => {
      findings.push({ kind, key, operation, reason });
    };
    checkTokens(acquisitions, report);
    checkUses(operations, accepted, report);
    if (!expires) checkMutualExclusion(acquisitions, operations, report);
  }
  return { ok: findings.length === 0 && counts.acquired > 0, findings, ...counts };
}

type Report = (kind: LockFinding["kind"], operation: LockOperation, reason: string) => void;

function checkTokens(acquisitions: readonly Acquisition[], report: Report): void {
  const holders = new Map<number, Acquisition>();
  for (const acquire of acquisitions) {
    const other = holders.get(acquire.token);
    if (other === undefined) holders.set(acquire.token, acquire);
    else
      report(
        "token used twice",
        acquire,
        `process ${other.process} had been granted ${acquire.token} as well`,
      );
  }
  forEachWithHighestEarlier(acquisitions, (acquire, highest) => {
    if (acquire.token < highest.token)
      report(
        "token goes back",
        acquire,
        `${highest.token} had been granted to process ${highest.process} before`,
      );
  });
}

function checkUses(operations: readonly LockOperation[], accepted: readonly Guarded[], report: Report): void {
  // Only reported tokens count. If an acquire's outcome is unknown, no client learned its token.
  const tokens = new Set(
    operations.flatMap((operation) => (operation.op === "acquire" ? [operation.token] : [])),
  );
  for (const use of accepted)
    if (!tokens.has(use.token)) report("unknown token", use, `nobody was granted ${use.token}`);
  forEachWithHighestEarlier(accepted, (use, highest) => {
    if (use.token < highest.token)
      report(
        "stale token accepted",
        use,
        `process ${highest.process} had been accepted with ${highest.token} before`,
      );
  });
}

/**
 * Visits each operation together with the one of the largest token among those that returned before it was called. It
 * skips an operation if none had returned. `operations` are in call order.
 */
function forEachWithHighestEarlier<O extends Acquisition | Guarded>(
  operations: readonly O[],
  visit: (operation: O, highest: O) => void,
): void {
  const byEnd = [...operations].sort((a, b) => endOf(a) - endOf(b));
  let returnedCount = 0;
  let highest: O | null = null;
  for (const operation of operations) {
    while (returnedCount < byEnd.length) {
      const predecessor = byEnd[returnedCount] as O;
      if (endOf(predecessor) >= operation.call) break;
      returnedCount += 1;
      if (highest === null || predecessor.token > highest.token) highest = predecessor;
    }
    if (highest !== null) visit(operation, highest);
  }
}

/** Reports overlapping holders. A lock is certainly held from the acquire's return until the release's call. */
function checkMutualExclusion(
  acquisitions: readonly Acquisition[],
  operations: readonly LockOperation[],
  report: Report,
): void {
  const releases = new Map<number, Release>();
  for (const operation of operations)
    if (operation.op === "release" && operation.outcome !== "fail" && !releases.has(operation.token))
      releases.set(operation.token, operation);
  const tenures = acquisitions.map((acquire) => ({
    acquire,
    from: endOf(acquire),
    to: releases.get(acquire.token)?.call ?? Number.POSITIVE_INFINITY,
  }));
  tenures.sort((a, b) => a.from - b.from);
  let lastToEnd: (typeof tenures)[number] | null = null;
  for (const tenure of tenures) {
    if (lastToEnd !== null && tenure.from < lastToEnd.to)
      report(
        "held twice",
        tenure.acquire,
        `process ${lastToEnd.acquire.process} held it with token ${lastToEnd.acquire.token}`,
      );
    if (lastToEnd === null || tenure.to > lastToEnd.to) lastToEnd = tenure;
  }
}
