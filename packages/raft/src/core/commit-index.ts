import { invariant } from "./invariant.js";
import type { RaftState } from "./state.js";
import type { LogIndex } from "./types.js";

/**
 * The log lacks entries that this server acknowledged, because its directory is an old copy or log files are missing.
 * The server may also have forgotten its votes, so it must not rejoin (R1, R25).
 */
export class EntriesLostError extends Error {
  override readonly name = "EntriesLostError";
  readonly code = "ENTRIES_LOST";
}

/**
 * Adopts the commit index sent by the leader. The leader caps it at the last index that this follower acknowledged, so
 * the follower's log must reach that far (R10).
 * @throws {EntriesLostError} if the log ends before `index`.
 */
export function commitAcknowledged(state: RaftState, index: LogIndex): void {
  const { lastIndex } = state.log;
  if (index > lastIndex) {
    throw new EntriesLostError(
      `the log ends at index ${lastIndex}, but this server had acknowledged entries up to at least ${index}: ` +
        "its data directory is an older copy, or part of its log is missing; it must be replaced",
    );
  }
  advanceCommit(state, index);
}

/** Advances the commit index and returns true, or ignores a stale index and returns false. */
export function advanceCommit(state: RaftState, index: LogIndex): boolean {
  if (index <= state.commitIndex) return false;
  invariant(index <= state.log.lastIndex, "only entries of the log are committed");
  state.commitIndex = index;
  state.log.settle(index);
  return true;
}
