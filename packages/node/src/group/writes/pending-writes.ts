import type { CommandResult } from "@raftkv/fsm";
import { ByNumber } from "@raftkv/protocol";
import { logIndex } from "raft-ts";
import type { AppendedProposals, LogIndex, Term } from "raft-ts";
import type { LogProposal } from "./log-proposal.js";
import { OUTCOME_UNKNOWN } from "../../base/refusals.js";

/** How often they are looked at for those that nobody waits for any more. */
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
      // This server led before, lost that entry, and leads again before anything was committed in its place. Another
      // server may still hold the entry and bring it through, so nobody can say what will become of it (C1).
      const replaced = this.#byIndex.get(index);
      replaced?.refused(OUTCOME_UNKNOWN);
      this.#byIndex.set(index, proposal);
      index = logIndex(index + 1);
    }
  }

  /**
   * The entry at `index` was applied. If it is of the term in which the write was appended it is that write; otherwise
   * another entry stands there for good, and the write never happened.
   */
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

  /** A snapshot covers everything up to `index`: whether these are in it nobody can say (C1). */
  covered(index: LogIndex): void {
    this.#giveUp((proposal) => proposal.index <= index);
  }

  /** Ends those that nobody waits for any more; nobody knows what will become of them (C1). */
  tick(nowMs: number): void {
    if (nowMs - this.#lastExpiryMs < EXPIRY_INTERVAL_MS) return;
    this.#lastExpiryMs = nowMs;
    this.#giveUp((proposal) => proposal.expiresAtMs <= nowMs);
  }

  /** The node stops: the entries may yet be committed by the others (C4). */
  abandon(): void {
    while (this.#byIndex.size > 0) this.#giveUp(() => true);
  }

  #giveUp(isOver: (proposal: LogProposal) => boolean): void {
    for (const proposal of this.#byIndex.values(isOver)) {
      // What an earlier one gave back may have let in another, in this one's place.
      if (this.#byIndex.get(proposal.index) !== proposal) continue;
      this.#byIndex.delete(proposal.index);
      proposal.refused(OUTCOME_UNKNOWN);
    }
  }
}
