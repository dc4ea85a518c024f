import { isPromised, leaseSettings } from "./lease.js";
import { PRIORITY_MAX } from "./options.js";
import { isVoter } from "./quorum.js";
import { forgetFastPeer } from "./read-round.js";
import { handleUnreachable } from "./replication.js";
import { isWitness, lacksData } from "./state.js";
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
  const { fastFailoverTicks, id, priority } = state.options;
  if (fastFailoverTicks === 0 || state.role !== "follower" || state.leader !== peer) return;
  if (leaseSettings(state) !== null || isPromised(state)) return;
  state.leaderConnectionLost = true;
  if (!isVoter(state.log.configuration, id) || lacksData(state)) return;
  // All followers see the disconnect at once and would split the vote if they campaigned together. Each instead gets
  // its own time slot, higher priorities first, and campaigns at a random point within that slot.
  const candidates = successors(state, peer);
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
