import { invariant } from "./invariant.js";
import { becomeFollower } from "./role.js";
import { drawElectionTimeout, isWitness } from "./state.js";
import type { RaftState } from "./state.js";
import type { LogIndex } from "./types.js";

/** The log and the vote are intact, so the server acts like a witness until a snapshot replaces the store (R26). */
export function handleStoreDamaged(state: RaftState): void {
  if (state.isStoreDamaged) return;
  state.isStoreDamaged = true;
  drawElectionTimeout(state);
  // The data of pending snapshots cannot be sent any more.
  for (const [peer, progress] of state.progress) {
    if (progress.state === "snapshot" && !isWitness(state, peer)) progress.snapshotDone(false);
  }
}

/**
 * Whether a snapshot at `index`, from any member, may replace the damaged store while the log is kept (R26). A snapshot
 * below the applied index could leave a gap before the log. With one above what is committed and durable here, a crash
 * could leave a store that is ahead of the log or contradicts it (S2).
 */
export function mayRestoreStore(state: RaftState, index: LogIndex): boolean {
  if (!state.isStoreDamaged || index < state.appliedIndex) return false;
  return index < state.applyFrom && index <= state.outbox.durableIndex;
}

export function handleStoreRestored(state: RaftState, index: LogIndex): void {
  invariant(index < state.applyFrom, "a restored store holds only what is committed here (R26)");
  state.isStoreDamaged = false;
  if (index > state.appliedIndex) state.appliedIndex = index;
  // A leader's duties start when it applies its term's first entry, which the snapshot may have skipped (F5).
  if (state.role === "leader") becomeFollower(state, state.currentTerm, null);
  else drawElectionTimeout(state);
}
