import { simulator } from "@raftkv/base";
import type { LogBase, LogIndex, ServerId } from "raft-ts";
import { SnapshotSender } from "./sender.js";
import type { SnapshotSenderOptions } from "./sender.js";
import { HEALING_TERM, NO_STREAM, TAKES_RECORDS } from "./wire.js";
import type { TransferMessage } from "./wire.js";

export interface HealingSenderOptions extends Omit<SnapshotSenderOptions, "announce" | "reported"> {
  readonly self: ServerId;
  readonly logBase: () => LogBase;
  /** Returns the store's applied index, or null while it is damaged or being replaced. */
  readonly appliedIndex: () => LogIndex | null;
}

/**
 * Sends snapshots to members whose store is damaged. Followers may send them as well as the leader, because every store
 * holds only committed data (R26).
 */
export class HealingSender {
  readonly sender: SnapshotSender;
  readonly #options: HealingSenderOptions;

  constructor(options: HealingSenderOptions) {
    this.#options = options;
    this.sender = new SnapshotSender({
      ...options,
      // Unlike a leader, this sender repeats no announcement, because the requesting member retries by itself.
      announce: () => undefined,
      reported: (peer, ok) => {
        if (!ok) this.#decline(peer);
      },
    });
  }

  received(from: ServerId, message: TransferMessage, nowMs: number): void {
    if (message.term !== HEALING_TERM || message.kind === "declined") return;
    if (message.kind === "healRequest") this.#requested(from, message.leastIndex, nowMs);
    else if (message.kind === "fetch" && !this.#isSendingTo(from)) this.#decline(from);
    else this.sender.received(from, message, nowMs);
  }

  #isSendingTo(member: ServerId): boolean {
    return this.#options.appliedIndex() !== null && this.sender.coveredFor(member) !== null;
  }

  /** Treats the request as if the core had announced a snapshot, and the member had then fetched it. */
  #requested(to: ServerId, leastIndex: LogIndex, nowMs: number): void {
    const { appliedIndex, logBase, self } = this.#options;
    const applied = appliedIndex();
    if (applied === null || applied < leastIndex) return this.#decline(to);
    const term = HEALING_TERM;
    const covered = this.sender.coveredFor(to);
    if (covered === null || covered < leastIndex) {
      const base = { ...logBase(), index: leastIndex };
      this.sender.announced([{ kind: "installSnapshot", from: self, to, term, base, withData: true }], nowMs);
    }
    this.sender.received(to, { kind: "fetch", term, transfer: NO_STREAM, next: TAKES_RECORDS }, nowMs);
  }

  #decline(to: ServerId): void {
    simulator?.mark("a member refuses a snapshot to a healing node");
    this.#options.send(to, { kind: "declined", term: HEALING_TERM });
  }
}
