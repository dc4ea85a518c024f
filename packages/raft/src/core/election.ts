// Elections: a pre-vote round, then the real vote. A *promise* is a follower's undertaking not to elect another leader
// while its leader's lease may be running (lease.ts).
import { maybeCommit } from "./commit.js";
import { invariant } from "./invariant.js";
import { isPromised, leaseSettings } from "./lease.js";
import type { PreVoteRequest, PreVoteResponse, VoteRequest, VoteResponse } from "./messages.js";
import { appendOwn } from "./own-entry.js";
import { isVoter, voteOutcome } from "./quorum.js";
import { replyOnceTermIsDurable } from "./reply.js";
import { becomeFollower, enterTerm, leaveRole } from "./role.js";
import { lacksData, restartElectionTimer, trackMembers } from "./state.js";
import type { RaftState } from "./state.js";
import { term } from "./types.js";
import type { LogIndex, ServerId, Term } from "./types.js";
import { PRIORITY_MAX } from "./options.js";

/** Starts a pre-vote round when the election timer fires (thesis §9.6). */
export function campaign(state: RaftState): void {
  // While this server has promised to honor its leader's lease, it may neither vote nor campaign (R19).
  if (isPromised(state)) return;
  restartElectionTimer(state);
  if (!mayCampaign(state)) {
    // A non-voter cannot campaign, but it still forgets the silent leader so that waiting reads are rejected.
    if (state.leader !== null) becomeFollower(state, state.currentTerm, null);
    return;
  }
  leaveRole(state);
  state.role = "preCandidate";
  state.leader = null;
  // The next campaign is scheduled now, in case this one fails. Only a few such quick retries follow a leader's loss.
  if (state.quickCampaigns > 0) {
    state.quickCampaigns -= 1;
    campaignSoon(state);
  }
  state.votes.set(state.options.id, true);
  if (voteOutcome(state.log.configuration, state.votes) === "won") {
    startElection(state, { transfer: false });
    return;
  }
  const { log, options, outbox } = state;
  for (const peer of otherVoters(state)) {
    outbox.send({
      kind: "preVoteRequest",
      from: options.id,
      to: peer,
      term: term(state.currentTerm + 1),
      lastLogIndex: log.lastIndex,
      lastLogTerm: log.lastTerm,
    });
  }
}

/**
 * Only voters campaign. A voter that is being removed still campaigns until the removal is committed, because it may be
 * the only server whose log can win an election (§4.2.2). Its vote for itself does not count in such an election.
 */
function mayCampaign(state: RaftState): boolean {
  const { commitIndex, log, options } = state;
  return log.configurationsFrom(commitIndex).some((configuration) => isVoter(configuration, options.id));
}

/** Starts an election (§3.4). The candidate syncs its own vote before it counts that vote or sends requests (R1). */
export function startElection(state: RaftState, { transfer }: { readonly transfer: boolean }): void {
  leaveRole(state);
  state.role = "candidate";
  state.leader = null;
  enterTerm(state, term(state.currentTerm + 1), state.options.id);
  restartElectionTimer(state);
  const { log, options, outbox } = state;
  for (const peer of otherVoters(state)) {
    outbox.sendAfterSync({
      kind: "voteRequest",
      from: options.id,
      to: peer,
      term: state.currentTerm,
      lastLogIndex: log.lastIndex,
      lastLogTerm: log.lastTerm,
      transfer,
    });
  }
}

/** Counts a candidate's own vote once its term and vote are on disk. */
export function countOwnVote(state: RaftState): void {
  if (state.role !== "candidate") return;
  if (state.durableTerm !== state.currentTerm || state.durableVote !== state.options.id) return;
  recordVote(state, state.options.id, true);
}

/**
 * A pre-vote changes no term or vote, and delays no timer (R2). It is rejected while the server hears from a leader (R4). The
 * requested term must be above the current term (R3).
 */
export function handlePreVoteRequest(state: RaftState, message: PreVoteRequest): void {
  const granted =
    message.term > state.currentTerm &&
    !hearsAnotherLeader(state, message.from) &&
    isUpToDate(state, message.lastLogTerm, message.lastLogIndex);
  replyOnceTermIsDurable(state, {
    kind: "preVoteResponse",
    from: state.options.id,
    to: message.from,
    // A grant echoes the requested term, and a rejection carries the voter's current term (R2).
    term: granted ? message.term : state.currentTerm,
    granted,
  });
}

export function handlePreVoteResponse(state: RaftState, message: PreVoteResponse): void {
  if (state.role !== "preCandidate") return;
  if (message.granted && message.term !== state.currentTerm + 1) return;
  state.votes.set(message.from, message.granted);
  const outcome = voteOutcome(state.log.configuration, state.votes);
  if (outcome === "won") startElection(state, { transfer: false });
  else if (outcome === "lost") {
    becomeFollower(state, state.currentTerm, null);
    campaignSoon(state);
  }
}

/** Handles RequestVote (§3.4, §3.6.1). The message's term is already the current term. */
export function handleVoteRequest(state: RaftState, message: VoteRequest): void {
  const isVoteFree = state.votedFor === message.from || (state.votedFor === null && state.leader === null);
  // A promise to honor the old leader's lease still holds after this server has moved to a new term (R8, R19).
  const isBoundByLease = isPromised(state) && state.promisedTo !== message.from && !message.transfer;
  // This server votes even if it is a learner in its own configuration, which may be out of date (R5).
  const mayVote = isVoteFree && (!isBoundByLease || state.votedFor === message.from);
  const granted = mayVote && isUpToDate(state, message.lastLogTerm, message.lastLogIndex);
  const response: VoteResponse = {
    kind: "voteResponse",
    from: state.options.id,
    to: message.from,
    term: state.currentTerm,
    granted,
  };
  if (!granted) {
    replyOnceTermIsDurable(state, response);
    return;
  }
  // Having voted for another server, a pre-candidate abandons its own campaign.
  if (state.role === "preCandidate") becomeFollower(state, state.currentTerm, null);
  if (state.votedFor === null) {
    state.votedFor = message.from;
    state.outbox.saveHardState(state.currentTerm, message.from);
  }
  restartElectionTimer(state);
  state.outbox.sendAfterSync(response);
}

export function handleVoteResponse(state: RaftState, message: VoteResponse): void {
  if (state.role === "candidate") recordVote(state, message.from, message.granted);
}

/**
 * Whether this server still follows a leader other than `candidate` (R4, R8, R19). That is the case while it has
 * promised to honor that leader's lease, or if it heard from that leader within the minimum election timeout and the
 * connection has not dropped since.
 */
export function hearsAnotherLeader(state: RaftState, candidate: ServerId): boolean {
  if (state.role === "leader") return true;
  if (isPromised(state) && state.promisedTo !== candidate) return true;
  return (
    state.leader !== null &&
    state.leader !== candidate &&
    !state.leaderConnectionLost &&
    state.leaderHeardTicks < state.options.electionTimeoutTicks
  );
}

function recordVote(state: RaftState, voter: ServerId, granted: boolean): void {
  state.votes.set(voter, granted);
  const outcome = voteOutcome(state.log.configuration, state.votes);
  if (outcome === "won") {
    becomeLeader(state);
    return;
  }
  if (outcome === "lost") becomeFollower(state, state.currentTerm, null);
  else if (isSplit(state)) campaignSoon(state);
}

/**
 * Detects a likely split vote: nobody has won, some voters have rejected, and at most one voter has not answered. The
 * silent voter is probably the failed leader, so the candidate retries soon instead of waiting for its answer.
 */
function isSplit({ log, votes }: RaftState): boolean {
  const { voters, outgoing } = log.configuration;
  const unanswered = [...new Set([...voters, ...outgoing])].filter((voter) => !votes.has(voter));
  return unanswered.length <= 1 && [...votes.values()].includes(false);
}

/** Starts the term with a no-op entry, so that all earlier entries can be committed (§6.4, R9). */
function becomeLeader(state: RaftState): void {
  invariant(
    state.durableTerm === state.currentTerm && state.durableVote === state.votedFor,
    "a leader's term and vote are on disk (R1)",
  );
  leaveRole(state);
  state.role = "leader";
  state.leader = state.options.id;
  state.quickCampaigns = 0;
  state.electionElapsedTicks = 0;
  // The first heartbeats go out on the next tick, so that the followers learn of the new leader quickly.
  state.heartbeatElapsedTicks = state.options.heartbeatTicks;
  trackMembers(state);
  appendOwn(state, null);
  noteOwnDurable(state);
}

/** The leader counts its own copy of an entry only after it is synced (R1, §10.2.1). */
export function noteOwnDurable(state: RaftState): void {
  const ownProgress = state.progress.get(state.options.id);
  if (ownProgress?.acknowledged(state.outbox.durableIndex) === true) maybeCommit(state);
}

/** Compares logs by the term of the last entry, then by length (§3.6.1, R5). */
export function isUpToDate(state: RaftState, lastLogTerm: Term, lastLogIndex: LogIndex): boolean {
  const { log } = state;
  return lastLogTerm > log.lastTerm || (lastLogTerm === log.lastTerm && lastLogIndex >= log.lastIndex);
}

function otherVoters(state: RaftState): ServerId[] {
  const { voters, outgoing } = state.log.configuration;
  return [...new Set([...voters, ...outgoing])].filter((voter) => voter !== state.options.id);
}

/**
 * After the leader is lost, schedules another campaign well before the election timeout. The last campaign may have
 * failed because voters still counted the old leader as alive, had longer logs, or split the vote. Retrying is
 * harmless, since a pre-vote cannot disturb a working leader (R4).
 *
 * Quick campaigns are off when leases are on, because a lease relies on every follower waiting for its full timeout
 * (R19). A witness does not use them either, since it has no data and would only pass leadership on (R24).
 */
export function campaignSoon(state: RaftState): void {
  const { configuration } = state.log;
  const { fastFailoverTicks, id, priority } = state.options;
  if (state.quickCampaigns === 0 || fastFailoverTicks === 0 || leaseSettings(state) !== null) return;
  if (!isVoter(configuration, id) || lacksData(state)) return;
  // Each priority has its own time window, the highest priority first. A server picks a random tick in its window. The
  // window grows with the number of voters, so that two of them rarely campaign at once.
  const windowTicks = new Set([...configuration.voters, ...configuration.outgoing]).size * fastFailoverTicks;
  const delayTicks =
    fastFailoverTicks + (PRIORITY_MAX - priority) * windowTicks + state.random.below(windowTicks);
  const timeoutTicks = state.electionElapsedTicks + delayTicks;
  if (timeoutTicks >= state.electionTimeoutTicks) return;
  // The flag marks the timeout as shortened, so that the normal timeout is restored once a leader is heard from.
  state.leaderConnectionLost = true;
  state.electionTimeoutTicks = timeoutTicks;
}
