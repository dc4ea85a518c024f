import { advanceCommit } from "./commit-index.js";
import { replyOnceTermIsDurable } from "./reply.js";
import { invariant } from "./invariant.js";
import type { AppendRequest } from "./messages.js";
import type { RaftState } from "./state.js";
import { logIndex, term } from "./types.js";
import type { EntryShapes, LogIndex } from "./types.js";

/** Handles AppendEntries from the current term's leader (thesis §3.5, figure 3.1). */
export function handleAppendRequest(state: RaftState, message: AppendRequest): void {
  const { log } = state;
  const end = logIndex(message.entries.to - 1);
  if (message.prevLogIndex < state.commitIndex) {
    if (end <= state.commitIndex) {
      // All these entries are already committed here, so reply with the commit index (R10).
      acknowledge(state, message, state.commitIndex);
      return;
    }
    // The entry at `prevLogIndex` is committed, so it matches the leader's log and needs no consistency check.
  } else if (log.termAt(message.prevLogIndex) !== message.prevLogTerm) {
    refuse(state, message);
    return;
  }
  const from = firstNewIndex(state, message.entries);
  if (from <= end) {
    if (from <= log.lastIndex) {
      invariant(from > state.commitIndex, "a follower never truncates at or below its commit index (R10)");
      log.truncate(from);
      state.outbox.truncated(from);
    }
    log.appendShapes(message.entries, from);
    state.outbox.saveEntriesFrom(from);
  }
  acknowledge(state, message, end);
  // This log's entries after `end` were not checked against the leader's, so they stay uncommitted (figure 3.1).
  advanceCommit(state, logIndex(Math.min(message.commitIndex, end)));
}

/** Returns the first index that is missing or conflicts. Entries that already match are never truncated (R10). */
function firstNewIndex(state: RaftState, entries: EntryShapes): LogIndex {
  const { log } = state;
  for (const run of entries.runs) {
    const runFrom = Math.max(run.from, state.commitIndex + 1);
    for (let index = runFrom; index < run.to; index += 1) {
      if (log.termAt(logIndex(index)) !== run.term) return logIndex(index);
    }
  }
  return entries.to;
}

function acknowledge(state: RaftState, request: AppendRequest, matchIndex: LogIndex): void {
  state.outbox.sendAfterSync({
    kind: "appendResponse",
    from: request.to,
    to: request.from,
    term: state.currentTerm,
    success: true,
    prevLogIndex: request.prevLogIndex,
    matchIndex,
    hintIndex: logIndex(0),
    hintTerm: term(0),
  });
}

/** Rejects with the last index at which the logs may match, so the leader can skip a whole term per probe (R13). */
function refuse(state: RaftState, request: AppendRequest): void {
  const { log } = state;
  const hintIndex = log.lastAtOrBelow(request.prevLogIndex, request.prevLogTerm);
  // A rejection acknowledges no entries, so it need not wait for pending writes of entries.
  replyOnceTermIsDurable(state, {
    kind: "appendResponse",
    from: request.to,
    to: request.from,
    term: state.currentTerm,
    success: false,
    prevLogIndex: request.prevLogIndex,
    matchIndex: logIndex(0),
    hintIndex,
    hintTerm: log.termAt(hintIndex) ?? term(0),
  });
}
