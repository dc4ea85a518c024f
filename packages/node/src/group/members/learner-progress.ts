import { tunable } from "@raftkv/base";
import type { ServerId } from "raft-ts";
import type { MembersView } from "./view.js";

/**
 * The first rule: a learner keeps up if, at this many checks in a row, it has every entry that the leader had at the
 * previous check.
 */
const CHECKS = 5;
/**
 * The second rule: a learner keeps up if it is at most `lagMax` entries behind at this many checks in a row. A learner
 * on a slow link needs this rule, because it always lags slightly and never satisfies the first.
 */
const CHECKS_NEAR = tunable(50, [1, 3]);

interface LastCheck {
  readonly lastIndex: number;
  /** The number of checks in a row that satisfied the first rule. */
  readonly kept: number;
  /** The number of checks in a row that satisfied the second rule. */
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
