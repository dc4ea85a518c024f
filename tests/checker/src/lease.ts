import { endOf, splitByKey } from "./history.js";
import type { Alive, Grant, LeaseOperation, Renew, Revoke } from "./history.js";
import { validateHistory } from "./validate.js";

export interface LeaseFinding {
  readonly kind: "expired early" | "expired late" | "came back" | "never granted";
  readonly key: string;
  readonly operation: Alive | Renew;
  readonly reason: string;
}

export interface LeaseOptions {
  /** How long a lease may outlive its TTL through elections, pauses and leader changes (F5). Null means no limit. */
  readonly graceMs: number | null;
  /** The fraction by which the servers' clocks may run faster than the history's clock. The default is 0. */
  readonly driftRatio?: number;
}

export interface LeaseResult {
  readonly ok: boolean;
  readonly findings: readonly LeaseFinding[];
  /** The number of `alive` and `renew` responses. A history without any proves nothing, so it is not `ok`. */
  readonly looks: number;
  /** The number of leases that were seen to be gone without having been revoked. */
  readonly expired: number;
}

/** An observation of whether a lease exists, made by `alive` or `renew`. */
interface Observation {
  readonly operation: Alive | Renew;
  readonly isThere: boolean;
  readonly callMs: number;
  readonly returnMs: number;
}

/**
 * Checks leases. Unless it is revoked, a lease must live for at least its TTL, counted from the call of the latest
 * grant or renewal. It must then expire within `graceMs`. A lease that is gone must stay gone until it is granted
 * again.
 * @throws {HistoryError} the history is malformed or has operations other than `grant`, `renew`, `revoke`, `alive`.
 */
export function checkLeases(history: readonly LeaseOperation[], options: LeaseOptions): LeaseResult {
  validateHistory(history, ["grant", "renew", "revoke", "alive"]);
  const findings: LeaseFinding[] = [];
  let looks = 0;
  let expired = 0;
  for (const [key, operations] of splitByKey(history)) {
    const possibleOperations = operations.filter(({ outcome }) => outcome !== "fail");
    const lease = new LeaseFacts(possibleOperations, options);
    const observations = possibleOperations.flatMap(observationOf);
    looks += observations.length;
    if (observations.some(({ isThere }) => !isThere) && !possibleOperations.some(({ op }) => op === "revoke"))
      expired += 1;
    for (const observation of observations) {
      const finding = observation.isThere
        ? lease.checkAlive(observation, observations)
        : lease.checkGone(observation);
      if (finding !== null) findings.push({ key, operation: observation.operation, ...finding });
    }
  }
  return { ok: findings.length === 0 && looks > 0, findings, looks, expired };
}

function observationOf(operation: LeaseOperation): Observation[] {
  if (operation.outcome !== "ok" || operation.op === "grant" || operation.op === "revoke") return [];
  const isThere = operation.op === "alive" ? operation.alive : operation.found;
  const { callMs, returnMs } = operation;
  return isThere === null || returnMs === null ? [] : [{ operation, isThere, callMs, returnMs }];
}

type FindingOrNull = Pick<LeaseFinding, "kind" | "reason"> | null;

/** Checks observations against the operations on one lease. An extension is a grant or a renewal. */
class LeaseFacts {
  readonly #options: LeaseOptions;
  readonly #grants: readonly Grant[];
  readonly #renewals: readonly Renew[];
  readonly #revokes: readonly Revoke[];

  constructor(operations: readonly LeaseOperation[], options: LeaseOptions) {
    this.#options = options;
    this.#grants = operations.filter((operation) => operation.op === "grant");
    this.#renewals = operations
      .filter((operation) => operation.op === "renew")
      .filter(({ found }) => found !== false);
    this.#revokes = operations.filter((operation) => operation.op === "revoke");
  }

  /** A lease may be gone only if it may have been revoked, or its TTL has passed since the last grant or renewal. */
  checkGone({ operation, returnMs }: Observation): FindingOrNull {
    if (this.#revokes.some(({ call }) => call < endOf(operation))) return null;
    const ttlMs = Math.min(...this.#grants.map((grant) => grant.ttlMs));
    let lastExtension: Grant | Renew | null = null;
    for (const extension of [...this.#grants, ...this.#renewals])
      if (
        endOf(extension) < operation.call &&
        (lastExtension === null || extension.callMs > lastExtension.callMs)
      )
        lastExtension = extension;
    if (lastExtension === null) return null;
    const lifetimeMinMs = ttlMs / (1 + (this.#options.driftRatio ?? 0));
    const passedMs = returnMs - lastExtension.callMs;
    if (passedMs >= lifetimeMinMs) return null;
    const reason = `at most ${passedMs} ms after it was given ${ttlMs} ms by process ${lastExtension.process} (call ${lastExtension.call})`;
    return { kind: "expired early", reason };
  }

  checkAlive(observation: Observation, observations: readonly Observation[]): FindingOrNull {
    const { operation } = observation;
    const grantsSoFar = this.#grants.filter(({ call }) => call < endOf(operation));
    if (grantsSoFar.length === 0) return { kind: "never granted", reason: "nobody had asked for it yet" };
    // The lease may reappear if a grant could have taken effect after the lease was seen to be gone.
    const mayBeRegrantedAfter = (other: Alive | Renew): boolean =>
      this.#grants.some((grant) => endOf(grant) > other.call && grant.call < endOf(operation));
    const earlierAbsence = observations.find(
      ({ isThere, operation: other }) =>
        !isThere && endOf(other) < operation.call && !mayBeRegrantedAfter(other),
    );
    if (earlierAbsence !== undefined)
      return {
        kind: "came back",
        reason: `process ${earlierAbsence.operation.process} had seen it gone (call ${earlierAbsence.operation.call})`,
      };
    return this.#checkLate(observation, grantsSoFar);
  }

  #checkLate({ callMs, operation }: Observation, grantsSoFar: readonly Grant[]): FindingOrNull {
    const { graceMs } = this.#options;
    if (graceMs === null) return null;
    const extensions = [...grantsSoFar, ...this.#renewals.filter(({ call }) => call < endOf(operation))];
    // The lease must expire one TTL after the latest grant or renewal. If the observation is itself a renewal, it is
    // left out, because the question is whether the lease should still have existed when that renewal arrived. A grant
    // or renewal with an unknown outcome may have extended the lease at any time, so then nothing is checked.
    const otherExtensions = extensions.filter((extension) => extension !== operation);
    if (otherExtensions.some(({ outcome }) => outcome === "unknown")) return null;
    const ttlMs = Math.max(...grantsSoFar.map((grant) => grant.ttlMs));
    const lastExtendedMs = Math.max(...otherExtensions.map(({ returnMs }) => returnMs ?? 0));
    const lateMs = callMs - lastExtendedMs - ttlMs;
    if (lateMs <= graceMs) return null;
    return {
      kind: "expired late",
      reason: `it was still there ${lateMs} ms after its time; ${graceMs} ms are allowed`,
    };
  }
}
