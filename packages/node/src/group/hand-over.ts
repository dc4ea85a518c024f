import type { ServerId } from "raft-ts";

/** The pause between transfers doubles each time, so two nodes with full disks do not keep trading leadership. */
const PAUSE_MS = { first: 1_000, last: 60_000 };

export interface LeadingGroup {
  readonly leads: boolean;
  /** Transfers leadership to a member, or with null to the most suitable one (§3.10). */
  handOver(to: ServerId | null): void;
}

/** Moves leadership away from a leader whose disk is full or stalled, so that writes can continue elsewhere (W12). */
export class HandOver {
  readonly #group: LeadingGroup;
  #pauseMs = PAUSE_MS.first;
  #nextMs = 0;

  constructor(group: LeadingGroup) {
    this.#group = group;
  }

  /** Tries a transfer if one is due. `shouldStay` means that there is no reason for one, and resets the pause. */
  tick(nowMs: number, shouldStay: boolean, to: ServerId | null = null): void {
    if (shouldStay) {
      this.#pauseMs = PAUSE_MS.first;
      this.#nextMs = 0;
      return;
    }
    if (nowMs < this.#nextMs || !this.#group.leads) return;
    this.#nextMs = nowMs + this.#pauseMs;
    this.#pauseMs = Math.min(this.#pauseMs * 2, PAUSE_MS.last);
    this.#group.handOver(to);
  }
}
