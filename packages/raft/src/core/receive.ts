import { handleAppendRequest } from "./append-request.js";
import { commitAcknowledged } from "./commit-index.js";
import {
  campaignSoon,
  handlePreVoteRequest,
  handlePreVoteResponse,
  handleVoteRequest,
  handleVoteResponse,
  hearsAnotherLeader,
  isUpToDate,
} from "./election.js";
import { campaignInsteadOf } from "./fast-failover.js";
import { handleHeartbeatRequest, handleHeartbeatResponse } from "./heartbeat.js";
import { invariant, unreachable } from "./invariant.js";
import { handleTimeoutNow } from "./leadership-transfer.js";
import type { Message } from "./messages.js";
import { handleReadIndexRequest, handleReadIndexResponse } from "./read-index.js";
import { handleAppendResponse } from "./replication.js";
import { replyOnceTermIsDurable } from "./reply.js";
import { becomeFollower } from "./role.js";
import { handleInstallSnapshot } from "./snapshot.js";
import { heardLeader } from "./state.js";
import type { RaftState } from "./state.js";
import { logIndex, term } from "./types.js";
import type { LogIndex } from "./types.js";

/** Compares the message's term with the current term (§3.3), then dispatches the message. */
export function receive(state: RaftState, message: Message): void {
  invariant(message.to === state.options.id, "a message is stepped by its addressee");
  if (message.term < state.currentTerm) {
    answerOutdated(state, message);
    return;
  }
  if (message.term > state.currentTerm && !adoptTerm(state, message)) return;
  switch (message.kind) {
    case "preVoteRequest":
      handlePreVoteRequest(state, message);
      if (!isUpToDate(state, message.lastLogTerm, message.lastLogIndex))
        campaignInsteadOf(state, message.from);
      return;
    case "preVoteResponse":
      handlePreVoteResponse(state, message);
      return;
    case "voteRequest":
      handleVoteRequest(state, message);
      return;
    case "voteResponse":
      handleVoteResponse(state, message);
      return;
    case "appendRequest":
      follow(state, message);
      handleAppendRequest(state, message);
      return;
    case "heartbeatRequest":
      follow(state, message);
      handleHeartbeatRequest(state, message);
      return;
    case "commitNotice":
      follow(state, message);
      commitAcknowledged(state, message.commitIndex);
      return;
    case "installSnapshot":
      follow(state, message);
      handleInstallSnapshot(state, message);
      return;
    case "timeoutNow":
      handleTimeoutNow(state, message);
      return;
    case "appendResponse":
      if (state.role === "leader") handleAppendResponse(state, message);
      return;
    case "heartbeatResponse":
      if (state.role === "leader") handleHeartbeatResponse(state, message);
      return;
    case "readIndexRequest":
      handleReadIndexRequest(state, message);
      return;
    case "readIndexResponse":
      handleReadIndexResponse(state, message);
      return;
    default:
      unreachable(message);
  }
}

/** Handles a message from a later term. Returns whether to go on processing it. */
function adoptTerm(state: RaftState, message: Message): boolean {
  switch (message.kind) {
    case "preVoteRequest":
      return true;
    case "preVoteResponse":
      // A grant only echoes the proposed term, but a rejection shows that this server is behind (R2).
      if (message.granted) return true;
      break;
    case "voteRequest":
      // A server that hears from its leader ignores vote requests, except in a transfer (§4.2.3, R4).
      if (!message.transfer && hearsAnotherLeader(state, message.from)) return false;
      break;
    default:
      break;
  }
  const isElection = message.kind === "preVoteResponse" || message.kind === "voteRequest";
  const hasLostLeader = state.leaderConnectionLost;
  becomeFollower(state, message.term, null);
  // The candidate of that term may lack entries, so that only this server can win (R4). A vote restarts the timer.
  if (isElection && hasLostLeader) campaignSoon(state);
  return true;
}

/** Accepts the sender as the leader of the current term. If this server was campaigning, it stops. */
function follow(state: RaftState, message: Message): void {
  invariant(state.role !== "leader", "one leader a term (election safety, §3.4)");
  if (state.role !== "follower" || state.leader !== message.from) {
    becomeFollower(state, state.currentTerm, message.from);
  }
  heardLeader(state, message.from);
}

/**
 * Replies to a message from an earlier term, so that the sender learns the current term. Otherwise elections could
 * deadlock, or a server whose term is ahead of the leader's might never rejoin the group (R3).
 */
function answerOutdated(state: RaftState, message: Message): void {
  const reply = { from: state.options.id, to: message.from, term: state.currentTerm } as const;
  switch (message.kind) {
    case "preVoteRequest":
      replyOnceTermIsDurable(state, { ...reply, kind: "preVoteResponse", granted: false });
      return;
    case "voteRequest":
      replyOnceTermIsDurable(state, { ...reply, kind: "voteResponse", granted: false });
      return;
    case "appendRequest":
      refuseOutdated(state, message.from, message.prevLogIndex);
      return;
    case "installSnapshot":
      refuseOutdated(state, message.from, message.base.index);
      return;
    case "heartbeatRequest":
      replyOnceTermIsDurable(state, { ...reply, kind: "heartbeatResponse", readRound: 0, sentMicros: 0 });
      return;
    default:
      return;
  }
}

function refuseOutdated(state: RaftState, to: Message["from"], prevLogIndex: LogIndex): void {
  replyOnceTermIsDurable(state, {
    kind: "appendResponse",
    from: state.options.id,
    to,
    term: state.currentTerm,
    success: false,
    prevLogIndex,
    matchIndex: logIndex(0),
    hintIndex: logIndex(0),
    hintTerm: term(0),
  });
}
