import type { ServerId } from "raft-ts";
import type { MembersView } from "./view.js";

/** A learner counts as keeping up once `LastCheck.kept` reaches this number. */
const CHECKS = 5;
/**
 * A learner also counts as keeping up once `LastCheck.near` reaches this number. This second rule is for a learner on a
 * slow link, which always lags slightly and so never satisfies the first.
 */
const CHECKS_NEAR = 50;

interface LastCheck {
  readonly lastIndex: number;
  /** The number of checks in a row at which the learner had all entries that the leader had at the check before. */
  readonly kept: number;
  /** The number of consecutive checks in which the learner was at most `lagMax` entries behind. */
  readonly near: number;
}

/**
 * Determines which learners keep up with the leader. A small lag is not enough, because a node that has just started
 * may still be slow to acknowledge entries, and as a voter it would delay commits (R22).
 */
export class LearnerProgress {
  readonly #checks = new Map<ServerId, LastCheck>();

  check(view: MembersView): void {
    const { configuration, lagMax, lastIndex } = view;
    for (const id of this.#checks.keys()) if (!configuration.learners.includes(id)) this.#checks.delete(id);
    for (const id of configuration.learners) {
      const before = this.#checks.get(id);
      const { matchIndex = 0, state = null } = view.progressOf(id) ?? {};
      const kept = before !== undefined && matchIndex >= before.lastIndex ? before.kept + 1 : 0;
      const isNear = state === "replicate" && view.lagOf(id) <= lagMax;
      this.#checks.set(id, { lastIndex, kept, near: isNear ? (before?.near ?? 0) + 1 : 0 });
    }
  }

  keepsUp(id: ServerId): boolean {
    const last = this.#checks.get(id);
    return last !== undefined && (last.kept >= CHECKS || last.near >= CHECKS_NEAR);
  }
}
