import type { ServerId } from "raft-ts";
import type { MembersView } from "./view.js";

/** A learner keeps up if, at so many looks in a row, it had everything of the look before. */
const LOOKS = 5;
/** A learner that lacked little at so many looks in a row will get no quicker: it is far away, or its disk is slow. */
const LOOKS_NEAR = 50;

interface Looked {
  readonly lastIndex: number;
  /** Looks in a row at which it had everything of the one before. */
  readonly kept: number;
  /** Looks in a row at which it lacked little. */
  readonly near: number;
}

/**
 * Tells which learners keep up with the leader. One that lacks few entries may still be slow to acknowledge them, as a node is
 * just after its start, and as a voter it would delay commits (R22).
 */
export class LearnerProgress {
  readonly #looks = new Map<ServerId, Looked>();

  look(view: MembersView): void {
    const { configuration, lagMax, lastIndex } = view;
    for (const id of this.#looks.keys()) if (!configuration.learners.includes(id)) this.#looks.delete(id);
    for (const id of configuration.learners) {
      const before = this.#looks.get(id);
      const { matchIndex = 0, state = null } = view.progressOf(id) ?? {};
      const kept = before !== undefined && matchIndex >= before.lastIndex ? before.kept + 1 : 0;
      const isNear = state === "replicate" && view.lagOf(id) <= lagMax;
      this.#looks.set(id, { lastIndex, kept, near: isNear ? (before?.near ?? 0) + 1 : 0 });
    }
  }

  keepsUp(id: ServerId): boolean {
    const looked = this.#looks.get(id);
    return looked !== undefined && (looked.kept >= LOOKS || looked.near >= LOOKS_NEAR);
  }
}
