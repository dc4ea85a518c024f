import type { CommandResult } from "@raftkv/fsm";
import { ByNumber } from "@raftkv/protocol";
import { logIndex } from "raft-ts";
import type { AppendedProposals, LogIndex, Term } from "raft-ts";
import type { LogProposal } from "./log-proposal.js";
import { OUTCOME_UNKNOWN } from "../../base/refusals.js";

const EXPIRY_INTERVAL_MS = 50;

/** Writes that are in the log and not yet answered, by index. */
export class PendingWrites {
  readonly #byIndex = new ByNumber<LogProposal>();
  #lastExpiryMs = 0;

  get size(): number {
    return this.#byIndex.size;
  }

  add(appended: AppendedProposals<LogProposal>): void {
    let index = appended.firstIndex;
    for (const proposal of appended.proposals) {
      proposal.term = appended.term;
      proposal.index = index;
      // This server may have led in an earlier term and appended a write at the same index, which was later truncated.
      // Another server may still hold that older entry and commit it, so the older write's outcome is unknown (C1).
      const replaced = this.#byIndex.get(index);
      replaced?.refused(OUTCOME_UNKNOWN);
      this.#byIndex.set(index, proposal);
      index = logIndex(index + 1);
    }
  }

  /** Answers the write at `index`. If the terms differ, another leader overwrote the entry and the write is lost. */
  applied(
    index: LogIndex,
    term: Term,
    result: CommandResult | null,
    lost: (proposal: LogProposal) => void,
  ): void {
    const proposal = this.#byIndex.take(index);
    if (proposal === undefined) return;
    if (proposal.term === term && result !== null) proposal.applied(result);
    else lost(proposal);
  }

  /** Fails the writes up to `index`, which a snapshot now covers. Their outcome is unknown (C1). */
  covered(index: LogIndex): void {
    this.#giveUp((proposal) => proposal.index <= index);
  }

  /** Fails the writes whose deadline has passed. Their outcome is unknown (C1). */
  tick(nowMs: number): void {
    if (nowMs - this.#lastExpiryMs < EXPIRY_INTERVAL_MS) return;
    this.#lastExpiryMs = nowMs;
    this.#giveUp((proposal) => proposal.expiresAtMs <= nowMs);
  }

  /** Fails all writes when the node stops. The other members may still commit them (C4). */
  abandon(): void {
    while (this.#byIndex.size > 0) this.#giveUp(() => true);
  }

  #giveUp(isOver: (proposal: LogProposal) => boolean): void {
    for (const proposal of this.#byIndex.values(isOver)) {
      // Failing an earlier write frees budget, which may have admitted a new write at this index.
      if (this.#byIndex.get(proposal.index) !== proposal) continue;
      this.#byIndex.delete(proposal.index);
      proposal.refused(OUTCOME_UNKNOWN);
    }
  }
}
