// Linearizable reads (thesis §6.4). To *grant* a read is to name the index that must be applied before it is answered.
//
// On the leader, a read waits in `leaderReads` until a *round* takes it. A round is a numbered set of heartbeats, whose
// answers confirm the leadership for many reads at once. There are three queues:
// - `waiting` has the local reads, which a valid lease grants without a round;
// - `waitingForMajority` has the local reads that must not rely on the lease;
// - `waitingRemote` has each follower's latest request, which needs no round if the two servers are a majority.
//
// On a follower, a read moves from `followerReads.waiting` to `asked` when a request for it goes to the leader. The
// follower numbers these requests itself, so its `round` and `readRound` are unrelated to the leader's rounds.
import { hasCommittedInTerm } from "./commit.js";
import { validLease } from "./lease.js";
import type { ReadIndexRequest, ReadIndexResponse } from "./messages.js";
import { quorumReached } from "./quorum.js";
import { askForRound, isQuorum, isSlow, mayStartRound, noteFastPeers } from "./read-round.js";
import type { RemoteRead } from "./read-state.js";
import type { RaftState } from "./state.js";
import type { LogIndex } from "./types.js";

/** Queues a linearizable read from a local client (thesis §6.4). */
export function handleRead(state: RaftState, readId: number): void {
  if (state.role === "leader") state.leaderReads.waiting.push(readId);
  else if (state.leader !== null) state.followerReads.waiting.push(readId);
  else state.outbox.rejected.push({ kind: "read", readId, reason: "noLeader", leader: null });
}

/** Requeues a read whose lease expired before the read was answered (R19). */
export function handleReadByMajority(state: RaftState, readId: number): void {
  if (state.role === "leader") state.leaderReads.waitingForMajority.push(readId);
  // Followers never grant reads by lease, so an ordinary read will do.
  else handleRead(state, readId);
}

export function handleReadIndexRequest(state: RaftState, message: ReadIndexRequest): void {
  if (state.role !== "leader") return;
  const { from, readRound, bootEpoch } = message;
  // The follower numbers its requests. A response also covers all earlier ones, so only the latest is kept.
  state.leaderReads.waitingRemote.set(from, { from, readRound, bootEpoch });
}

/** Grants the reads of this request and all earlier ones. A response to a request before a restart is ignored (R18). */
export function handleReadIndexResponse(state: RaftState, message: ReadIndexResponse): void {
  if (message.bootEpoch !== state.options.bootEpoch) return;
  const { followerReads, outbox } = state;
  followerReads.asked = followerReads.asked.filter((read) => {
    if (read.round > message.readRound) return true;
    outbox.reads.push({
      readId: read.readId,
      index: message.readIndex,
      term: state.currentTerm,
      leaseEndMicros: null,
    });
    return false;
  });
}

/**
 * Advances pending reads, once per Ready. A leader finishes the rounds that a majority has answered, and then starts a
 * new round for all waiting reads. A read never joins a round that has already started (R18).
 */
export function advanceReads(state: RaftState): void {
  if (state.role === "leader") {
    confirmRounds(state);
    grantByLease(state);
    grantByRequest(state);
    startRound(state);
  } else if (state.leader !== null && state.followerReads.waiting.length > 0) {
    askLeader(state);
  }
}

/**
 * Called on every tick. Resends the read index request, in case it or its response was lost. The copy carries no newer
 * read, because the response to the original would grant that read too (R18).
 */
export function repeatReadRequest(state: RaftState): void {
  const { followerReads, options } = state;
  if (state.leader === null || followerReads.asked.length === 0) return;
  followerReads.elapsedTicks += 1;
  if (followerReads.elapsedTicks >= options.heartbeatTicks) sendReadRequest(state);
}

/** Grants the leader's local reads while its lease is valid (R19). Followers' reads never rely on it. */
function grantByLease(state: RaftState): void {
  const { leaderReads } = state;
  if (leaderReads.waiting.length === 0) return;
  const leaseEndMicros = validLease(state);
  if (leaseEndMicros === null) return;
  for (const readId of leaderReads.waiting) grantLocal(state, readId, state.commitIndex, leaseEndMicros);
  leaderReads.waiting = [];
}

/**
 * Grants each request whose sender makes a majority with the leader (R18). Both were in this term after the request's
 * reads had arrived, so no later leader had been elected by then. The request may have been under way for any length of
 * time, so it proves nothing about other reads.
 */
function grantByRequest(state: RaftState): void {
  const { commitIndex, leaderReads, log } = state;
  if (leaderReads.waitingRemote.size === 0 || !hasCommittedInTerm(state)) return;
  // No request is granted under an uncommitted configuration, because the next election's voters are not certain yet.
  if (log.configurationIndex > commitIndex) return;
  for (const read of leaderReads.waitingRemote.values()) {
    if (!isQuorum(state, [read.from])) continue;
    leaderReads.waitingRemote.delete(read.from);
    grantRemote(state, read, commitIndex);
  }
}

function startRound(state: RaftState): void {
  const { leaderReads } = state;
  const { waiting, waitingForMajority, waitingRemote } = leaderReads;
  const waitingCount = waiting.length + waitingForMajority.length + waitingRemote.size;
  if (waitingCount === 0 || !mayStartRound(state)) return;
  // Until the leader commits an entry of its term, its commit index may lag behind acknowledged writes (R18).
  if (!hasCommittedInTerm(state)) return;
  leaderReads.lastRound += 1;
  leaderReads.rounds.push({
    number: leaderReads.lastRound,
    readIndex: state.commitIndex,
    local: waitingForMajority.length === 0 ? waiting : [...waiting, ...waitingForMajority],
    remote: [...waitingRemote.values()],
    startTick: state.ticks,
    askedAll: false,
  });
  leaderReads.waiting = [];
  leaderReads.waitingForMajority = [];
  waitingRemote.clear();
  askForRound(state);
  // A single voter is its own majority.
  confirmRounds(state);
}

function confirmRounds(state: RaftState): void {
  const { leaderReads, options, progress } = state;
  const { rounds } = leaderReads;
  if (rounds.length === 0) return;
  // This is the highest round that a majority has answered. The leader itself counts for every round.
  const confirmedRound = quorumReached(state.log.configuration, (voter) =>
    voter === options.id ? Infinity : (progress.get(voter)?.readRoundAcked ?? 0),
  );
  // An answer to a later round confirms the earlier ones too, because it was asked for after their reads had arrived.
  for (let round = rounds[0]; round !== undefined; round = rounds[0]) {
    if (confirmedRound < round.number) return;
    rounds.shift();
    // Later rounds may overlap if this one was slow, and go only to the peers that answered first (read-round.ts).
    leaderReads.isSlow = isSlow(state, round);
    if (round.askedAll) noteFastPeers(state, round.number);
    for (const readId of round.local) grantLocal(state, readId, round.readIndex, null);
    for (const read of round.remote) grantRemote(state, read, round.readIndex);
  }
}

function grantLocal(state: RaftState, readId: number, index: LogIndex, leaseEndMicros: number | null): void {
  state.outbox.reads.push({ readId, index, term: state.currentTerm, leaseEndMicros });
}

function grantRemote(state: RaftState, read: RemoteRead, readIndex: LogIndex): void {
  const { options, outbox } = state;
  outbox.send({
    kind: "readIndexResponse",
    from: options.id,
    to: read.from,
    term: state.currentTerm,
    readRound: read.readRound,
    bootEpoch: read.bootEpoch,
    readIndex,
  });
}

function askLeader(state: RaftState): void {
  const { followerReads } = state;
  followerReads.lastRound += 1;
  for (const readId of followerReads.waiting) {
    followerReads.asked.push({ readId, round: followerReads.lastRound });
  }
  followerReads.waiting = [];
  sendReadRequest(state);
}

function sendReadRequest(state: RaftState): void {
  const { followerReads, leader, options, outbox } = state;
  if (leader === null) return;
  followerReads.elapsedTicks = 0;
  outbox.send({
    kind: "readIndexRequest",
    from: options.id,
    to: leader,
    term: state.currentTerm,
    readRound: followerReads.lastRound,
    bootEpoch: options.bootEpoch,
  });
}
