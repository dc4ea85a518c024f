import { advanceCommit } from "./commit-index.js";
import { quorumReached } from "./quorum.js";
import type { RaftState } from "./state.js";
import { logIndex } from "./types.js";

/**
 * The leader's commit rule (§3.6.2): an entry of the current term is committed once a majority has it on disk. Older
 * entries are committed along with it, never by counting replicas (R9, figure 3.7).
 */
export function maybeCommit(state: RaftState): boolean {
  const { log, progress } = state;
  const reached = quorumReached(log.configuration, (voter) => progress.get(voter)?.matchIndex ?? 0);
  if (reached <= state.commitIndex || reached > log.lastIndex) return false;
  const index = logIndex(reached);
  if (log.termAt(index) !== state.currentTerm) return false;
  // `uncommittedBytes` counts only entries of the current term, so only those are subtracted.
  const countedFrom = logIndex(Math.max(state.commitIndex + 1, log.lastTermFrom));
  state.uncommittedBytes -= log.bytesIn(countedFrom, logIndex(index + 1));
  return advanceCommit(state, index);
}

/** The leader may serve reads only after it has committed an entry of its own term (R18). */
export function hasCommittedInTerm(state: RaftState): boolean {
  return state.log.termAt(state.commitIndex) === state.currentTerm;
}
