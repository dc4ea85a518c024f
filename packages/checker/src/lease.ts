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
    const happened = operations.filter(({ outcome }) => outcome !== "fail");
    const lease = new LeaseFacts(happened, options);
    const found = happened.flatMap(observationOf);
    looks += found.length;
    if (found.some(({ isThere }) => !isThere) && !happened.some(({ op }) => op === "revoke")) expired += 1;
    for (const observation of found) {
      const finding = observation.isThere
        ? lease.checkAlive(observation, found)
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

type Found = Pick<LeaseFinding, "kind" | "reason"> | null;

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
  checkGone({ operation, returnMs }: Observation): Found {
    if (this.#revokes.some(({ call }) => call < endOf(operation))) return null;
    const ttlMs = Math.min(...this.#grants.map((grant) => grant.ttlMs));
    let last: Grant | Renew | null = null;
    for (const given of [...this.#grants, ...this.#renewals])
      if (endOf(given) < operation.call && (last === null || given.callMs > last.callMs)) last = given;
    if (last === null) return null;
    const least = ttlMs / (1 + (this.#options.driftRatio ?? 0));
    const passedMs = returnMs - last.callMs;
    if (passedMs >= least) return null;
    const reason = `at most ${passedMs} ms after it was given ${ttlMs} ms by process ${last.process} (call ${last.call})`;
    return { kind: "expired early", reason };
  }

  checkAlive(observation: Observation, looks: readonly Observation[]): Found {
    const { operation } = observation;
    const begun = this.#grants.filter(({ call }) => call < endOf(operation));
    if (begun.length === 0) return { kind: "never granted", reason: "nobody had asked for it yet" };
    const gone = looks.find(({ isThere, operation: other }) => !isThere && endOf(other) < operation.call);
    // The lease may reappear if a grant could have taken effect after the lease was seen to be gone.
    const isAnew = (other: Alive | Renew): boolean =>
      this.#grants.some((grant) => endOf(grant) > other.call && grant.call < endOf(operation));
    if (gone !== undefined && !isAnew(gone.operation))
      return {
        kind: "came back",
        reason: `process ${gone.operation.process} had seen it gone (call ${gone.operation.call})`,
      };
    return this.#checkLate(observation, begun);
  }

  #checkLate({ callMs, operation }: Observation, begun: readonly Grant[]): Found {
    const { graceMs } = this.#options;
    if (graceMs === null) return null;
    const given = [...begun, ...this.#renewals.filter(({ call }) => call < endOf(operation))];
    // The lease must expire one TTL after the latest grant or renewal. If the observation is itself a renewal, it is
    // left out, because the question is whether the lease should still have existed when that renewal arrived. A grant
    // or renewal with an unknown outcome may have extended the lease at any time, so then nothing is checked.
    const others = given.filter((one) => one !== operation);
    if (others.some(({ outcome }) => outcome === "unknown")) return null;
    const ttlMs = Math.max(...begun.map((grant) => grant.ttlMs));
    const lastMs = Math.max(...others.map(({ returnMs }) => returnMs ?? 0));
    const lateMs = callMs - lastMs - ttlMs;
    if (lateMs <= graceMs) return null;
    return {
      kind: "expired late",
      reason: `it was still there ${lateMs} ms after its time; ${graceMs} ms are allowed`,
    };
  }
}
