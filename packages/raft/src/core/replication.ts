import { maybeCommit } from "./commit.js";
import { invariant } from "./invariant.js";
import type { AppendResponse } from "./messages.js";
import type { Progress } from "./progress.js";
import { sendSnapshot } from "./snapshot.js";
import { isWitness } from "./state.js";
import type { RaftState } from "./state.js";
import { logIndex } from "./types.js";
import type { LogIndex, ServerId } from "./types.js";

/** Sends each follower as many entries as flow control allows. Runs once per Ready, so proposals share an append. */
export function replicateToAll(state: RaftState): void {
  for (const [peer, progress] of state.progress) {
    if (peer === state.options.id) continue;
    replicate(state, peer, progress);
    sendCommitNotice(state, peer, progress);
  }
}

function replicate(state: RaftState, peer: ServerId, progress: Progress): void {
  if (progress.state === "probe") {
    if (!progress.probeSent) sendAppend(state, peer, progress);
    return;
  }
  if (progress.state === "snapshot") return;
  while (progress.nextIndex <= state.log.lastIndex && !progress.inflights.full) {
    if (!sendAppend(state, peer, progress)) return;
  }
}

/** Sends the largest allowed append from `nextIndex`. Returns false if a snapshot is needed instead. */
function sendAppend(state: RaftState, peer: ServerId, progress: Progress): boolean {
  const { log, options } = state;
  const from = progress.nextIndex;
  if (from <= log.base.index) {
    sendSnapshot(state, peer, progress);
    return false;
  }
  const bytesMax = Math.min(options.messageBytesMax, progress.inflights.bytesLeft);
  const to = log.endWithin(from, bytesMax);
  emitAppend(state, peer, progress, from, to);
  progress.sent(logIndex(to - 1), log.bytesIn(from, to));
  return true;
}

/** Sends an append without entries to learn whether everything before `nextIndex` arrived (R12). */
function sendEmptyAppend(state: RaftState, peer: ServerId, progress: Progress): void {
  // If the entry at `nextIndex` has been compacted, no append can bring the follower up to date. It needs a snapshot.
  if (progress.nextIndex <= state.log.base.index) {
    sendSnapshot(state, peer, progress);
    return;
  }
  if (mayRetransmit(state, progress)) {
    emitAppend(state, peer, progress, progress.nextIndex, progress.nextIndex);
  }
}

/**
 * Limits the rate of retransmissions. Every heartbeat response can trigger a retransmission, and reads can cause
 * thousands of responses per second, so the appends would pile up on a follower with a slow disk.
 *
 * The minimum gap is half a heartbeat interval. That lets every regular heartbeat through, even a slightly early one.
 */
function mayRetransmit(state: RaftState, progress: Progress): boolean {
  if (state.ticks - progress.retransmitTick < state.options.heartbeatTicks / 2) return false;
  progress.retransmitTick = state.ticks;
  return true;
}

function emitAppend(
  state: RaftState,
  peer: ServerId,
  progress: Progress,
  from: LogIndex,
  to: LogIndex,
): void {
  const { log } = state;
  const prevLogIndex = logIndex(from - 1);
  const prevLogTerm = log.termAt(prevLogIndex);
  invariant(prevLogTerm !== null, "what is compacted is sent as a snapshot (§5.3)");
  progress.commitSent = state.commitIndex;
  state.outbox.send({
    kind: "appendRequest",
    from: state.options.id,
    to: peer,
    term: state.currentTerm,
    prevLogIndex,
    prevLogTerm,
    entries: log.shapes(from, to),
    commitIndex: state.commitIndex,
  });
}

/** Sends a new commit index at once, so that followers can apply and serve reads before the next heartbeat. */
function sendCommitNotice(state: RaftState, peer: ServerId, progress: Progress): void {
  const commitIndex = logIndex(Math.min(progress.matchIndex, state.commitIndex));
  if (commitIndex <= progress.commitSent) return;
  progress.commitSent = commitIndex;
  state.outbox.send({
    kind: "commitNotice",
    from: state.options.id,
    to: peer,
    term: state.currentTerm,
    commitIndex,
  });
}

/** Handles an AppendEntries response on the leader (§3.5). */
export function handleAppendResponse(state: RaftState, message: AppendResponse): void {
  const progress = state.progress.get(message.from);
  if (progress === undefined) return;
  progress.heardTick = state.ticks;
  if (!message.success) {
    // Skip the whole conflicting term, back to the last entry whose term is at most the follower's (R13).
    const retryFrom = state.log.lastAtOrBelow(message.hintIndex, message.hintTerm);
    progress.refused(message.prevLogIndex, retryFrom);
    return;
  }
  const hasAdvanced = progress.acknowledged(message.matchIndex);
  // Any acknowledgement that is not stale ends probing. A member in the snapshot state must acknowledge the snapshot's
  // index. Until then it still lacks compacted entries, which appends cannot deliver (R23).
  const mayPipeline =
    progress.state === "probe"
      ? message.matchIndex >= progress.matchIndex
      : progress.state === "snapshot" && progress.matchIndex >= progress.snapshotIndex;
  if (mayPipeline) progress.becomeReplicate();
  if (hasAdvanced) maybeCommit(state);
  if (progress.matchIndex >= state.commitIndex) progress.catchingUp = false;
}

/** A heartbeat response shows that the follower is alive, so retransmit whatever may have been lost (R12). */
export function resumeAfterHeartbeat(state: RaftState, peer: ServerId, progress: Progress): void {
  if (progress.probeSent && mayRetransmit(state, progress)) progress.probeSent = false;
  if (progress.state === "replicate" && progress.matchIndex < state.log.lastIndex) {
    sendEmptyAppend(state, peer, progress);
  }
  // A snapshot for a witness is a single message, and its loss would go unnoticed. The leader therefore resends it.
  if (progress.state === "snapshot" && isWitness(state, peer)) sendSnapshot(state, peer, progress);
}

/** Goes back to probing a member whose connection dropped, since appends in flight may be lost. */
export function handleUnreachable(state: RaftState, peer: ServerId): void {
  const progress = state.progress.get(peer);
  if (progress?.state === "replicate") progress.becomeProbe();
}
