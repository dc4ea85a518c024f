import { simulator } from "@raftkv/base";
import type { ServerId } from "raft-ts";

/** The pause between transfers doubles each time, so two nodes with full disks do not keep trading leadership. */
const PAUSE_MS = { first: 1_000, last: 60_000 };

export interface LeadingGroup {
  readonly leads: boolean;
  /** Transfers leadership to a member, or with null to the most suitable one (§3.10). */
  handOver(to: ServerId | null): void;
}

/** Spaces out the transfers of a leader that cannot do its work, because writes wait during each of them (W12). */
export class HandOver {
  readonly #group: LeadingGroup;
  #pauseMs = PAUSE_MS.first;
  #nextMs = 0;

  constructor(group: LeadingGroup) {
    this.#group = group;
  }

  /** Starts a transfer if one is due, and says so. `shouldStay` means that there is no reason, and resets the pause. */
  tick(nowMs: number, shouldStay: boolean, to: ServerId | null = null): boolean {
    if (shouldStay) {
      this.#pauseMs = PAUSE_MS.first;
      this.#nextMs = 0;
      return false;
    }
    if (nowMs < this.#nextMs || !this.#group.leads) return false;
    this.#nextMs = nowMs + this.#pauseMs;
    this.#pauseMs = Math.min(this.#pauseMs * 2, PAUSE_MS.last);
    simulator?.mark("a leader with a full or stalled disk hands over");
    this.#group.handOver(to);
    return true;
  }
}
