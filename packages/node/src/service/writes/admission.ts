import type { LeaderHint } from "@raftkv/protocol";
import { STOPPING, noSpace, notLeader } from "../../base/refusals.js";
import type { RequestRefusal } from "../../base/refusals.js";
import { SPACE } from "../../base/space-level.js";
import type { SpaceLevel } from "../../base/space-level.js";
import type { Group } from "../../group/group.js";
import type { ServingGroup } from "../../group/serving.js";
import { ClientProposal } from "../../group/writes/client-proposal.js";
import type { WriteOrigin } from "../../group/writes/client-proposal.js";
import type { LogProposal } from "../../group/writes/log-proposal.js";
import { CalendarGate } from "./calendar-gate.js";
import { DeleteGate } from "./delete-gate.js";
import { FormatGate } from "./format-gate.js";
import { spaceNeededBy } from "./space-needed.js";
import type { WriteBudget } from "./write-budget.js";

export interface WriteAdmissionOptions {
  readonly budget: WriteBudget;
  readonly group: () => Group | null;
  readonly serving: () => ServingGroup | null;
  readonly space: WriteSpace;
}

/** The free disk space, as write admission sees it (W12). */
export interface WriteSpace {
  readonly level: SpaceLevel;
  /** Names the disks that are full. */
  readonly shortage: string;
  /** The space that deletions may take without touching the last reserve. */
  readonly bytesForDeletes: number;
  spend(bytes: number): void;
}

/**
 * Decides on the leader whether a client's write may enter the log. The write waits until all members support its log
 * format (F10) and, if it needs a timestamp, until the leader knows the cluster's time (F11). It is refused if the disk
 * is full (W12). Reads and replicated entries bypass admission.
 *
 * A write passes `FormatGate`, `CalendarGate`, `DeleteGate`, the check for space in `#accept` and the write budget, in
 * that order, and is then proposed.
 */
export class WriteAdmission {
  readonly budget: WriteBudget;
  readonly #group: () => Group | null;
  readonly #space: WriteSpace;
  readonly #formatGate: FormatGate;
  readonly #calendarGate: CalendarGate;
  #closed = false;
  #proposed = 0;

  constructor({ budget, group, serving, space }: WriteAdmissionOptions) {
    this.#group = group;
    this.#space = space;
    this.#formatGate = new FormatGate(serving, (proposal) => this.#calendarGate.pass(proposal));
    const deleteGate = new DeleteGate(
      // A delete that will be refused anyway is not measured.
      () => (group()?.leads && space.level >= SPACE.deletes ? (group()?.data?.replica.store ?? null) : null),
      () => space.bytesForDeletes,
      (proposal) => this.#accept(proposal),
    );
    this.#calendarGate = new CalendarGate(serving, (proposal) => deleteGate.pass(proposal));
    this.budget = budget;
  }

  get proposed(): number {
    return this.#proposed;
  }

  get isWaiting(): boolean {
    return this.budget.waiting > 0 || this.#formatGate.isWaiting || this.#calendarGate.isWaiting;
  }

  admit(proposal: LogProposal): void {
    // On a completely full disk the leader does not record the cluster's time, so a write would wait at the gates. It
    // skips them, and `#accept` refuses it.
    if (this.#space.level === SPACE.none) this.#accept(proposal);
    else this.#formatGate.pass(proposal);
  }

  tick(nowMs: number): void {
    this.budget.tick(nowMs);
    this.#formatGate.tick(nowMs);
    this.#calendarGate.tick(nowMs);
  }

  /** Redirects the queued writes to the new leader. Writes already in the log keep waiting for their outcome. */
  leadershipLost(leader: LeaderHint | null): void {
    this.#refuseWaiting(() => true, notLeader(leader));
  }

  /** Refuses the waiting writes for which the disk has no space any more (W12). */
  spaceLost(): void {
    this.#refuseWaiting((write) => !this.#hasSpaceFor(write), this.#noSpace());
  }

  /** Drops a closed connection's waiting writes. Writes already in the log keep their permits until they finish. */
  disconnected(origin: WriteOrigin): void {
    this.#refuseWaiting((write) => write.origin === origin, STOPPING);
  }

  close(): void {
    this.#closed = true;
    this.budget.close();
  }

  /** Appends a write that has been admitted, and has its permit. */
  propose(proposal: LogProposal): void {
    const group = this.#group();
    if (this.#closed || group === null) proposal.refused(STOPPING);
    else {
      this.#proposed += 1;
      group.propose(proposal);
    }
  }

  #accept(proposal: LogProposal): void {
    const group = this.#group();
    const space = this.#space;
    if (this.#closed || group === null) proposal.refused(STOPPING);
    else if (!group.leads) proposal.refused(notLeader(group.leader));
    else if (!this.#hasSpaceFor(proposal)) proposal.refused(this.#noSpace());
    else {
      space.spend(proposal.bytes);
      // A forwarded write already holds a permit on the node that forwarded it (C2).
      if (proposal instanceof ClientProposal) this.budget.reserve(proposal);
      else this.propose(proposal);
    }
  }

  #noSpace(): RequestRefusal {
    const { level, shortage } = this.#space;
    const orCompact = "or run `raftkv admin compact now`, which also frees that of deleted keys";
    return noSpace(
      shortage,
      `free or add space, ${level === SPACE.none ? "since not even a compaction fits" : orCompact}`,
    );
  }

  #hasSpaceFor({ command }: LogProposal): boolean {
    const { level } = this.#space;
    return level === SPACE.writes || level >= spaceNeededBy(command, this.#hasStream);
  }

  readonly #hasStream = (name: Uint8Array): boolean => {
    const replica = this.#group()?.data?.replica;
    return replica?.damage === null && replica.machine.streams.has(name);
  };

  /** Refuses only `ClientProposal`s. The queue's other writes will be forwarded to any leader, so they keep waiting. */
  #refuseWaiting(matches: (write: ClientProposal) => boolean, refusal: RequestRefusal): void {
    this.budget.refuseWaiting((write) => write instanceof ClientProposal && matches(write), refusal);
  }
}
