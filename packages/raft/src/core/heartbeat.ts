import { commitAcknowledged } from "./commit-index.js";
import { promiseAsked, promiseFor, promised } from "./lease.js";
import type { HeartbeatRequest, HeartbeatResponse } from "./messages.js";
import { quorumReached } from "./quorum.js";
import { replyOnceTermIsDurable } from "./reply.js";
import { resumeAfterHeartbeat } from "./replication.js";
import { becomeFollower } from "./role.js";
import type { RaftState } from "./state.js";
import { logIndex } from "./types.js";
import type { ServerId } from "./types.js";
import { leastDataDurable } from "./witness.js";

/** Sends a heartbeat to every member. The responses also confirm leadership for any pending reads (R18). */
export function broadcastHeartbeats(state: RaftState): void {
  state.heartbeatElapsedTicks = 0;
  for (const round of state.leaderReads.rounds) round.askedAll = true;
  sendHeartbeats(state, state.progress.keys());
}

/**
 * Sends heartbeats to some members, without resetting the heartbeat timer. `dataDurableIndex` tells a witness how far
 * all data members have stored the log, and so how far it may compact. A follower that echoes a nonzero `sentMicros`
 * promises to honor the leader's lease (R19).
 */
export function sendHeartbeats(state: RaftState, peers: Iterable<ServerId>): void {
  const { options, outbox, progress } = state;
  const dataDurableIndex = leastDataDurable(state);
  if (dataDurableIndex > state.dataDurableIndex) state.dataDurableIndex = dataDurableIndex;
  for (const peer of peers) {
    const peerProgress = progress.get(peer);
    if (peerProgress === undefined || peer === options.id) continue;
    outbox.send({
      kind: "heartbeatRequest",
      from: options.id,
      to: peer,
      term: state.currentTerm,
      // Capped at matchIndex, because the follower may have conflicting entries above it (R10).
      commitIndex: logIndex(Math.min(peerProgress.matchIndex, state.commitIndex)),
      readRound: state.leaderReads.lastRound,
      sentMicros: promiseAsked(state, peerProgress),
      dataDurableIndex,
    });
  }
}

export function handleHeartbeatRequest(state: RaftState, message: HeartbeatRequest): void {
  commitAcknowledged(state, message.commitIndex);
  if (message.dataDurableIndex > state.dataDurableIndex) state.dataDurableIndex = message.dataDurableIndex;
  replyOnceTermIsDurable(state, {
    kind: "heartbeatResponse",
    from: state.options.id,
    to: message.from,
    term: state.currentTerm,
    readRound: message.readRound,
    sentMicros: promiseFor(state, message.sentMicros),
  });
}

export function handleHeartbeatResponse(state: RaftState, message: HeartbeatResponse): void {
  const progress = state.progress.get(message.from);
  if (progress === undefined) return;
  progress.heardTick = state.ticks;
  promised(state, message.from, message.sentMicros);
  if (message.readRound > progress.readRoundAcked) progress.readRoundAcked = message.readRound;
  resumeAfterHeartbeat(state, message.from, progress);
}

/**
 * A leader that has not heard from a majority for an election timeout steps down (R7, thesis §6.2). Such a leader
 * cannot commit. If it stayed, its heartbeats could still reach followers and keep them from electing a new leader.
 */
export function checkQuorum(state: RaftState): void {
  const { options, progress } = state;
  const heardTick = quorumReached(state.log.configuration, (voter) =>
    voter === options.id ? state.ticks : (progress.get(voter)?.heardTick ?? 0),
  );
  if (state.ticks - heardTick >= options.electionTimeoutTicks) becomeFollower(state, state.currentTerm, null);
}
