// Leader leases (thesis §6.4.1, R19). A follower that hears from its leader *promises* not to elect another leader for
// one election timeout, and says so by echoing the heartbeat's timestamp. While the promises of a majority last, the
// leader holds a lease and may serve reads without a round of heartbeats.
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
 * Records the time. The first call also renews the lease promise, which is a follower's promise not to elect another
 * leader for an election timeout. Promises are not stored on disk, so a restarted server must assume that it made one
 * just before the restart (R8).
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
 * Returns the timestamp to put in a heartbeat to this member. A nonzero timestamp asks for a lease promise.
 *
 * The result is 0 until the member has synced both the current configuration and the first entry of this term. The
 * configuration holds the lease duration, so the member then uses the leader's duration, even after a restart (R8,
 * R19).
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
  // The lease settings must be committed, because a restarted server honors only the settings in its own log.
  if (log.configurationIndex > state.commitIndex || !hasCommittedInTerm(state)) return null;
  const quorumSentMicros = quorumReached(log.configuration, (voter) => {
    if (voter === options.id) return Infinity;
    const voterProgress = progress.get(voter);
    return voterProgress !== undefined && voterProgress.matchIndex >= log.configurationIndex
      ? voterProgress.promisedSentMicros
      : 0;
  });
  // Promises made under the previous lease settings do not count.
  if (quorumSentMicros <= state.leaseSinceMicros) return null;
  // If the leader is a majority by itself, `quorumSentMicros` is Infinity, and the lease runs from now.
  const from = Math.min(quorumSentMicros, state.nowMicros);
  return from + Math.floor((lease.electionTimeoutMicros * (100 - lease.marginPercent)) / 100);
}

/** Returns when the lease expires, or null if there is no valid lease now. */
export function validLease(state: RaftState): number | null {
  const end = leaseEndMicros(state);
  return end !== null && state.nowMicros !== null && state.nowMicros < end ? end : null;
}

/**
 * Whether a read granted under a lease may still be answered at `nowMicros` (R19). The grant's lease must not have
 * expired. The leader must also hold a lease now, because the configuration may have changed since the grant:
 * - The new lease duration may be shorter, and a voter that restarts honors only the new duration (R8).
 * - New voters may have joined, and they never promised to honor the grant's lease.
 */
export function leaseHolds(state: RaftState, grant: ReadGrant, nowMicros: number): boolean {
  if (grant.leaseEndMicros === null) return true;
  const end = leaseEndMicros(state);
  if (end === null || grant.term !== state.currentTerm) return false;
  return nowMicros < Math.min(end, grant.leaseEndMicros);
}

/** Records a voter's lease promise for the heartbeat sent at `sentMicros`. */
export function promised(state: RaftState, voter: ServerId, sentMicros: number): void {
  const voterProgress = state.progress.get(voter);
  if (voterProgress !== undefined && sentMicros > voterProgress.promisedSentMicros)
    voterProgress.promisedSentMicros = sentMicros;
}
