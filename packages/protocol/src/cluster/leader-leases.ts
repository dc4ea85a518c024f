import { ProtocolError } from "../errors.js";
import { count, describe, tuple } from "../wire/values.js";
import { Op } from "../op.js";
import type { WireReply, WireRequest } from "../op.js";
import { wantCount } from "../request/request-fault.js";

/** The default safety margin of leader leases. It covers clock rates that differ by 10%. */
export const LEASE_MARGIN_PERCENT = 20;
/** A larger margin would leave almost nothing of a lease. */
export const LEASE_MARGIN_PERCENT_MAX = 90;

// Upholds R19.
/** The state of leader leases, which let the leader serve reads without contacting a majority. */
export interface LeaderLeases {
  /** The settings, or null if leases are off. */
  readonly settings: LeaderLeaseSettings | null;
  /** The time left on the leader's current lease, or 0 if it holds none right now. */
  readonly remainingMs: number;
}

/** The settings that determine how long a leader's lease lasts. */
export interface LeaderLeaseSettings {
  /** How long a member refuses to vote for another candidate after hearing from the leader. */
  readonly electionTimeoutMs: number;
  /** A lease is this many percent shorter than `electionTimeoutMs`, to allow for clock drift. */
  readonly marginPercent: number;
}

export function leaderLeasesShowRequest(id: number, deadlineMs: number): WireRequest {
  return [id, Op.leaderLeasesShow, deadlineMs];
}

/** @param marginPercent 1 to LEASE_MARGIN_PERCENT_MAX turns leases on, and null turns them off. */
export function leaderLeasesSetRequest(
  id: number,
  deadlineMs: number,
  marginPercent: number | null,
): WireRequest {
  return [id, Op.leaderLeasesSet, deadlineMs, marginPercent ?? 0];
}

/** @throws {RequestFault} */
export function marginOf(fields: readonly unknown[]): number | null {
  const margin = wantCount(fields[3], "the margin", LEASE_MARGIN_PERCENT_MAX);
  return margin === 0 ? null : margin;
}

export function leaderLeasesShowReply(requestId: number, leases: LeaderLeases): WireReply {
  return [requestId, Op.leaderLeasesShow, ...toWire(leases)];
}

export function leaderLeasesSetReply(requestId: number, leases: LeaderLeases): WireReply {
  return [requestId, Op.leaderLeasesSet, ...toWire(leases)];
}

/** @throws {ProtocolError} if the reply is malformed. */
export function leaderLeasesFromWire(reply: readonly unknown[]): LeaderLeases {
  const [, , electionTimeoutMs, marginPercent, remainingMs] = tuple(reply, 5, "the leader's leases");
  const margin = count(marginPercent, "the margin");
  if (margin > LEASE_MARGIN_PERCENT_MAX)
    throw new ProtocolError(`the margin is ${describe(margin)}: 0 to ${LEASE_MARGIN_PERCENT_MAX} are known`);
  return {
    settings:
      margin === 0
        ? null
        : { electionTimeoutMs: count(electionTimeoutMs, "the election timeout"), marginPercent: margin },
    remainingMs: count(remainingMs, "what is left of the lease"),
  };
}

function toWire({ remainingMs, settings }: LeaderLeases): readonly [number, number, number] {
  return [settings?.electionTimeoutMs ?? 0, settings?.marginPercent ?? 0, remainingMs];
}
