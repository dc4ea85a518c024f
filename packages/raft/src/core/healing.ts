import { invariant } from "./invariant.js";
import { becomeFollower } from "./role.js";
import { drawElectionTimeout, isWitness } from "./state.js";
import type { RaftState } from "./state.js";
import type { LogIndex } from "./types.js";

/**
 * The store is damaged. Log and votes are whole, so the server goes on as a witness would, until a snapshot has taken the
 * store's place (R26).
 */
export function handleStoreDamaged(state: RaftState): void {
  if (state.isStoreDamaged) return;
  state.isStoreDamaged = true;
  drawElectionTimeout(state);
  // The data of these snapshots will not come.
  for (const [peer, progress] of state.progress) {
    if (progress.state === "snapshot" && !isWitness(state, peer)) progress.snapshotDone(false);
  }
}

/**
 * Whether a snapshot of `index`, from any member, may take the place of the damaged store while the log stays as it is (R26).
 * Below what was applied it could leave a gap before the log. Above what is committed and durable here, a crash could leave a
 * store that the log does not reach, or contradicts (S2).
 */
export function mayRestoreStore(state: RaftState, index: LogIndex): boolean {
  if (!state.isStoreDamaged || index < state.appliedIndex) return false;
  return index < state.applyFrom && index <= state.outbox.durableIndex;
}

/** A snapshot of `index` is the store now. */
export function handleStoreRestored(state: RaftState, index: LogIndex): void {
  invariant(index < state.applyFrom, "a restored store holds only what is committed here (R26)");
  state.isStoreDamaged = false;
  if (index > state.appliedIndex) state.appliedIndex = index;
  // The snapshot may cover the entry that opened this term, and a leader's duties begin when that one is applied (F5).
  if (state.role === "leader") becomeFollower(state, state.currentTerm, null);
  else drawElectionTimeout(state);
}
