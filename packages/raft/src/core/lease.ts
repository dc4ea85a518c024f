import { hasCommittedInTerm } from "./commit.js";
import { invariant } from "./invariant.js";
import { quorumReached } from "./quorum.js";
import type { Progress } from "./progress.js";
import type { ReadGrant } from "./ready.js";
import type { RaftState } from "./state.js";
import type { LeaseSettings, ServerId } from "./types.js";

export function leaseSettings(state: RaftState): LeaseSettings | null {
  return state.log.configuration.lease ?? null;
}

/**
 * Records the time. With leases on, a follower that hears from its leader promises not to elect another leader for an
 * election timeout. A restart forgets that promise, so the first call after a start assumes that the server has just
 * made such a promise (R8).
 */
export function clockSeen(state: RaftState, nowMicros: number | null): void {
  if (nowMicros === null) {
    invariant(state.nowMicros === null, "the clock is given with every step or with none (R19)");
    return;
  }
  invariant(
    Number.isSafeInteger(nowMicros) && nowMicros > 0,
    "the clock is a whole number of microseconds above 0",
  );
  state.nowMicros = nowMicros;
  if (!state.promiseAtStart) return;
  state.promiseAtStart = false;
  const lease = leaseSettings(state);
  if (lease !== null) state.promisedUntilMicros = nowMicros + lease.electionTimeoutMicros;
}

/** Whether the server has promised its leader neither to campaign nor to vote for another server. */
export function isPromised(state: RaftState): boolean {
  return state.nowMicros !== null && state.nowMicros < state.promisedUntilMicros;
}

/**
 * Returns the timestamp for a heartbeat to this member, or 0 to request no lease promise. The leader requests a promise
 * only once the member has synced the current configuration and the first entry of this term. Both servers then use the
 * same lease duration, and the member still knows that duration after a restart (R8, R19).
 */
export function promiseAsked({ log, nowMicros }: RaftState, { matchIndex }: Progress): number {
  return matchIndex >= Math.max(log.configurationIndex, log.lastTermFrom) ? (nowMicros ?? 0) : 0;
}

/** Returns the timestamp to echo in a heartbeat response as a lease promise, or 0 for no promise (R19). */
export function promiseFor(state: RaftState, sentMicros: number): number {
  return leaseSettings(state) !== null && state.nowMicros !== null ? sentMicros : 0;
}

/**
 * Returns when this leader's lease expires, or null if it has none. The lease runs from the *send* time of the latest
 * heartbeats that a majority answered, and is shortened by a margin for clock drift (R19).
 */
export function leaseEndMicros(state: RaftState): number | null {
  const lease = leaseSettings(state);
  if (lease === null || state.role !== "leader" || state.leaseEnded || state.nowMicros === null) return null;
  const { log, options, progress } = state;
  // Servers honor only lease settings in their own durable log, so the configuration must be committed.
  if (log.configurationIndex > state.commitIndex || !hasCommittedInTerm(state)) return null;
  const sent = quorumReached(log.configuration, (voter) => {
    if (voter === options.id) return Infinity;
    const known = progress.get(voter);
    return known !== undefined && known.matchIndex >= log.configurationIndex ? known.promisedSentMicros : 0;
  });
  // Promises made under the previous lease settings do not count.
  if (sent <= state.leaseSinceMicros) return null;
  const from = Math.min(sent, state.nowMicros);
  return from + Math.floor((lease.electionTimeoutMicros * (100 - lease.marginPercent)) / 100);
}

/** Returns when the lease expires, or null if there is no valid lease now. */
export function validLease(state: RaftState): number | null {
  const end = leaseEndMicros(state);
  return end !== null && state.nowMicros !== null && state.nowMicros < end ? end : null;
}

/**
 * Whether a read granted under a lease may still be answered at `nowMicros` (R19). Both the lease at the time of the
 * grant and the current lease must be valid, because a configuration change in between can make the earlier lease
 * unsafe in two ways:
 * - A voter that restarts honors only the new lease duration, which may be shorter (R8).
 * - A majority of the new voters may never have promised to honor the earlier lease.
 */
export function leaseHolds(state: RaftState, grant: ReadGrant, nowMicros: number): boolean {
  if (grant.leaseEndMicros === null) return true;
  const end = leaseEndMicros(state);
  if (end === null || grant.term !== state.currentTerm) return false;
  return nowMicros < Math.min(end, grant.leaseEndMicros);
}

/** Records a voter's lease promise for the heartbeat sent at `sentMicros`. */
export function promised(state: RaftState, voter: ServerId, sentMicros: number): void {
  const known = state.progress.get(voter);
  if (known !== undefined && sentMicros > known.promisedSentMicros) known.promisedSentMicros = sentMicros;
}
