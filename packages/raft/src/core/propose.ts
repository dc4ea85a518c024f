import type { Proposal } from "./event.js";
import type { RejectionReason } from "./ready.js";
import { isWitness } from "./state.js";
import type { RaftState } from "./state.js";
import type { LogIndex } from "./types.js";

/** Appends proposals to the leader's log until the limit on uncommitted bytes is reached, and rejects the rest. */
export function handlePropose<P extends Proposal>(state: RaftState<P>, proposals: readonly P[]): void {
  if (state.role !== "leader") {
    reject(state, proposals, state.leader === null ? "noLeader" : "notLeader");
    return;
  }
  if (state.isStoreDamaged) {
    reject(state, proposals, "storeDamaged");
    return;
  }
  // The transfer target needs the whole log to campaign, so the log must not grow (§3.10, R20).
  if (state.transfer !== null) {
    reject(state, proposals, "transferring");
    return;
  }
  if (isWitness(state, state.options.id)) {
    reject(state, proposals, "witness");
    return;
  }
  let firstIndex: LogIndex | null = null;
  let accepted = 0;
  for (const proposal of proposals) {
    if (!fits(state, proposal.bytes)) break;
    state.uncommittedBytes += proposal.bytes;
    const index = state.log.append(state.currentTerm, proposal.bytes, null);
    firstIndex ??= index;
    accepted += 1;
  }
  if (firstIndex !== null) {
    state.outbox.saveEntriesFrom(firstIndex);
    state.outbox.appended.push({
      firstIndex,
      term: state.currentTerm,
      proposals: accepted === proposals.length ? proposals : proposals.slice(0, accepted),
      kind: "command",
      configuration: null,
    });
  }
  if (accepted < proposals.length) reject(state, proposals.slice(accepted), "overloaded");
}

/** If nothing is uncommitted, an entry of any size fits (R14). */
function fits(state: RaftState, bytes: number): boolean {
  return state.uncommittedBytes === 0 || state.uncommittedBytes + bytes <= state.options.uncommittedBytesMax;
}

function reject<P extends Proposal>(
  state: RaftState<P>,
  proposals: readonly P[],
  reason: RejectionReason,
): void {
  for (const proposal of proposals) {
    state.outbox.rejected.push({ kind: "proposal", proposal, reason, leader: state.leader });
  }
}
