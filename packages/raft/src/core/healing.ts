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
  // Snapshots are read from the store, so the transfers in progress have failed.
  for (const [peer, progress] of state.progress) {
    if (progress.state === "snapshot" && !isWitness(state, peer)) progress.snapshotDone(false);
  }
}

/**
 * Whether a snapshot at `index`, from any member, may replace the damaged store while the log is kept (R26). A snapshot
 * below the applied index could leave a gap between the store and the log. The snapshot's entries must also be
 * committed and durable here, or a crash could leave a store that is ahead of the log or contradicts it (S2).
 */
export function mayRestoreStore(state: RaftState, index: LogIndex): boolean {
  if (!state.isStoreDamaged || index < state.appliedIndex) return false;
  return index < state.applyFrom && index <= state.outbox.durableIndex;
}

export function handleStoreRestored(state: RaftState, index: LogIndex): void {
  invariant(index < state.applyFrom, "a restored store holds only what is committed here (R26)");
  state.isStoreDamaged = false;
  if (index > state.appliedIndex) state.appliedIndex = index;
  // A leader timestamps its entries with a clock that starts when the first entry of its term is applied (F5). If the
  // snapshot already covers that entry, the entry is never applied here and the clock never starts. The leader
  // therefore steps down.
  if (state.role === "leader") becomeFollower(state, state.currentTerm, null);
  else drawElectionTimeout(state);
}
