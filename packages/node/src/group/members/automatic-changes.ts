import type { MembersChange } from "@raftkv/protocol";
import type { MemberEntry, ServerId } from "raft-ts";
import { LearnerProgress } from "./learner-progress.js";
import { obstacleToReplacing, planOf } from "./plan.js";
import type { Binding } from "./plan.js";
import type { KnownMembers, MembersView } from "./view.js";

/**
 * Finds the membership changes that a leader makes without being asked:
 * - It binds an added member's name to the id of the server that answers at the member's address.
 * - It promotes a learner that is meant to vote, once the learner keeps up.
 * - With --auto, it replaces a silent server if one with an empty data directory answers in its place.
 */
export class AutomaticChanges {
  readonly #knownMembers: KnownMembers;
  readonly #replaceAfterTicks: number | null;
  readonly #learners = new LearnerProgress();

  /** @param replaceAfterTicks how long a server must be silent before it is replaced, or null without --auto. */
  constructor(knownMembers: KnownMembers, replaceAfterTicks: number | null) {
    this.#knownMembers = knownMembers;
    this.#replaceAfterTicks = replaceAfterTicks;
  }

  /** Returns a change that is due and possible, or null. The leader calls this at regular intervals. */
  next(view: MembersView): MembersChange | Binding | null {
    this.#learners.check(view);
    for (const entry of view.directory.members) {
      const change = this.#dueFor(entry, view);
      if (change !== null && planOf(change, view).kind === "change") return change;
    }
    return null;
  }

  /**
   * Returns why an empty server will not replace the member, or null if it only has to wait. `isElsewhere` means that
   * the empty server does not answer at the member's recorded address.
   */
  whyNotReplaced(
    name: string,
    isElsewhere: boolean,
    view: MembersView,
    leader: ServerId | null,
  ): string | null {
    const entry = view.directory.members.find((member) => member.name === name);
    // The replacement has begun, and its first entry is not committed yet.
    if (entry === undefined || entry.id === null) return null;
    if (view.reaches(entry.id)) return `another process is running as ${name}: stop one of the two`;
    if (leader === null) return WITHOUT_MAJORITY;
    const obstacle = obstacleToReplacing(entry, view);
    if (obstacle !== null) return obstacle.message;
    if (isElsewhere)
      return `the new one does not answer at ${entry.peer}: run it there, or change that address with \`raftkv member update\``;
    if (this.#knownMembers.runsWithAuto(leader)) return null;
    return `the leader does not run with --auto: run \`raftkv member replace ${name}\``;
  }

  #dueFor({ id, name, willVote }: MemberEntry, view: MembersView): MembersChange | Binding | null {
    // A member has no server id until it is bound. It loses the id again if that entry is truncated (R21).
    if (id === null) {
      const answered = this.#knownMembers.answered(name);
      return answered === null ? null : { kind: "bind", name, ...answered };
    }
    // Silence alone removes nobody, because a server that is only down still has its votes and entries (R30).
    const isLost = this.#isSilent(id, view) && this.#knownMembers.successorOf(name) !== null;
    if (isLost) return { kind: "replace", name, serverId: id };
    return willVote && this.#learners.keepsUp(id) ? { kind: "promote", name, force: false } : null;
  }

  /** A new leader counts every server's silence from its own election. */
  #isSilent(id: ServerId, view: MembersView): boolean {
    const silentTicks = view.progressOf(id)?.heardTicksAgo ?? 0;
    return this.#replaceAfterTicks !== null && silentTicks >= this.#replaceAfterTicks && !view.isAlive(id);
  }
}

export const WITHOUT_MAJORITY =
  "the cluster has no leader: start the members that still have their data. " +
  "If a majority has lost its data, run `raftkv recover` on a survivor, or restore a backup";
