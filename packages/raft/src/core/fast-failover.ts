import { isPromised, leaseSettings } from "./lease.js";
import { PRIORITY_MAX } from "./options.js";
import { isVoter } from "./quorum.js";
import { forgetFastPeer } from "./read-round.js";
import { handleUnreachable } from "./replication.js";
import { QUICK_CAMPAIGNS, isWitness, lacksData } from "./state.js";
import type { RaftState } from "./state.js";
import type { ServerId } from "./types.js";

/**
 * When a follower loses its connection to the leader, it campaigns after a few ticks instead of an election timeout
 * (R4). A false alarm is harmless, because servers that still hear the leader reject the pre-vote. Fast failover is off
 * when leases are on, because a lease relies on every follower waiting for its full timeout (R19).
 */
export function handleConnectionLost(state: RaftState, peer: ServerId): void {
  if (state.role === "leader") {
    handleUnreachable(state, peer);
    forgetFastPeer(state, peer);
    return;
  }
  const { fastFailoverTicks } = state.options;
  if (fastFailoverTicks === 0 || state.role !== "follower" || state.leader !== peer) return;
  if (leaseSettings(state) !== null || isPromised(state)) return;
  state.leaderConnectionLost = true;
  campaignInTurn(state, successors(state, peer));
}

/**
 * A restarted voter asks at once, and a few times more while its connections come up, because it may be the one that
 * the majority lacks. With leases it has to wait for a timeout in any case (R8).
 */
export function handleRestarted(state: RaftState): void {
  if (state.role !== "follower" || state.leader !== null || leaseSettings(state) !== null) return;
  state.quickCampaigns = QUICK_CAMPAIGNS;
  campaignInTurn(state, [state.options.id]);
}

/**
 * `asker` wants a pre-vote, but has the shorter log. It is reachable and will vote, so a server without a leader does
 * not wait for its own timeout (R2). An election in which this server has just voted gets its time.
 */
export function campaignInsteadOf(state: RaftState, asker: ServerId): void {
  const { leader, leaderHeardTicks, options, role, votedFor } = state;
  const awaitsWinner = votedFor !== null && votedFor !== options.id && leaderHeardTicks === Infinity;
  if (role === "preCandidate" || (role === "follower" && leader === null && !awaitsWinner))
    campaignInTurn(state, successors(state, asker));
}

/**
 * Several servers see the same event at once, and would split the vote if they campaigned together. Each instead gets
 * its own time slot, higher priorities first, and campaigns at a random point within that slot.
 */
function campaignInTurn(state: RaftState, candidates: readonly ServerId[]): void {
  const { fastFailoverTicks, id, priority } = state.options;
  if (fastFailoverTicks === 0 || !isVoter(state.log.configuration, id) || lacksData(state)) return;
  // The flag marks the timeout as shortened, so that the normal timeout is restored once a leader is heard from.
  state.leaderConnectionLost = true;
  const turn = (PRIORITY_MAX - priority) * candidates.length + candidates.indexOf(id);
  const delay = 1 + turn * fastFailoverTicks + state.random.below(fastFailoverTicks);
  const soon = state.electionElapsedTicks + delay;
  if (soon < state.electionTimeoutTicks) state.electionTimeoutTicks = soon;
}

/** Returns the servers that could succeed `lost`, in the same order on every server. */
function successors(state: RaftState, lost: ServerId): ServerId[] {
  const { voters, outgoing } = state.log.configuration;
  const all = new Set([...voters, ...outgoing]);
  return [...all].filter((voter) => voter !== lost && !isWitness(state, voter)).sort();
}
