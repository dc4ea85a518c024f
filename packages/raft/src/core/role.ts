import { drawElectionTimeout, restartElectionTimer } from "./state.js";
import type { RaftState } from "./state.js";
import type { ServerId, Term } from "./types.js";

/**
 * Becomes a follower in `term`, clearing the vote only if the term is new. A higher term alone does not restart the
 * election timer (R2, §3.4).
 */
export function becomeFollower(state: RaftState, term: Term, leader: ServerId | null): void {
  leaveRole(state);
  state.role = "follower";
  if (term > state.currentTerm) enterTerm(state, term, null);
  state.leader = leader;
}

/** Term and vote change together, and are saved together (R1). */
export function enterTerm(state: RaftState, term: Term, votedFor: ServerId | null): void {
  state.currentTerm = term;
  state.votedFor = votedFor;
  state.leaderHeardTicks = Infinity;
  if (state.incomingSnapshot !== null) {
    // The incoming snapshot is from the leader of an earlier term, so it is discarded (R23).
    state.incomingSnapshot = null;
    state.outbox.snapshots.push({ kind: "discard" });
  }
  state.outbox.saveHardState(term, votedFor);
}

/** Clears the state of the current role, and rejects pending reads because they will never be confirmed. */
export function leaveRole(state: RaftState): void {
  if (state.role === "leader") {
    restartElectionTimer(state);
    rejectLeaderReads(state);
    // Stepping down ends any transfer, whichever server leads next (R20).
    state.transfer = null;
    state.leaseEnded = false;
    state.leaseSinceMicros = 0;
    // Round numbers need only be unique within a term (R18).
    state.leaderReads.lastRound = 0;
    state.leaderReads.fastPeers = null;
    state.uncommittedBytes = 0;
    state.progress.clear();
  }
  rejectFollowerReads(state);
  if (state.leaderConnectionLost) {
    // The election timeout was shortened when the leader was lost. It must not stay short under the next leader (R6).
    state.leaderConnectionLost = false;
    drawElectionTimeout(state);
  }
  state.votes.clear();
}

function rejectLeaderReads(state: RaftState): void {
  const { leaderReads, outbox } = state;
  const waiting = [
    ...leaderReads.rounds.flatMap(({ local }) => local),
    ...leaderReads.waiting,
    ...leaderReads.waitingForMajority,
  ];
  leaderReads.rounds = [];
  leaderReads.waiting = [];
  leaderReads.waitingForMajority = [];
  // Followers' requests are simply dropped. Each follower fails or repeats its own reads.
  leaderReads.waitingRemote.clear();
  for (const readId of waiting) {
    outbox.rejected.push({ kind: "read", readId, reason: "leadershipLost", leader: null });
  }
}

function rejectFollowerReads(state: RaftState): void {
  const { followerReads, outbox } = state;
  const readIds = [...followerReads.asked.map((read) => read.readId), ...followerReads.waiting];
  for (const readId of readIds) {
    outbox.rejected.push({ kind: "read", readId, reason: "leadershipLost", leader: null });
  }
  followerReads.asked = [];
  followerReads.waiting = [];
}
