import { invariant } from "./invariant.js";
import { becomeFollower } from "./role.js";
import { drawElectionTimeout, isWitness } from "./state.js";
import type { RaftState } from "./state.js";
import type { LogIndex } from "./types.js";

/** The server applies nothing until its store is replaced. It still votes, since its log is intact (R26). */
export function handleStoreDamaged(state: RaftState): void {
  if (state.isStoreDamaged) return;
  state.isStoreDamaged = true;
  drawElectionTimeout(state);
  // Outgoing snapshots are read from the damaged store, so they are marked as failed.
  for (const [peer, progress] of state.progress) {
    if (progress.state === "snapshot" && !isWitness(state, peer)) progress.snapshotDone(false);
  }
}

/**
 * Whether a snapshot at `index`, from any member, may replace the damaged store while the log is kept (R26).
 * - The snapshot must reach the applied index, because the log may already be compacted up to there.
 * - This server must have committed and synced its log up to `index`. Otherwise a crash could leave a store that is
 *   ahead of the log or contradicts it (S2).
 */
export function mayRestoreStore(state: RaftState, index: LogIndex): boolean {
  if (!state.isStoreDamaged || index < state.appliedIndex) return false;
  return index < state.applyFrom && index <= state.outbox.durableIndex;
}

export function handleStoreRestored(state: RaftState, index: LogIndex): void {
  invariant(index < state.applyFrom, "a restored store holds only what is committed here (R26)");
  state.isStoreDamaged = false;
  if (index > state.appliedIndex) state.appliedIndex = index;
  // A leader starts its clock for entry timestamps when it applies the first entry of its term (F5). The restored
  // snapshot may have skipped that entry, and then the clock would never start. A leader steps down to avoid this.
  if (state.role === "leader") becomeFollower(state, state.currentTerm, null);
  else drawElectionTimeout(state);
}
