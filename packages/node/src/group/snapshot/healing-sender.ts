import type { SnapshotMessage } from "@raftkv/protocol";
import { logIndex, term } from "raft-ts";
import type { LogBase, LogIndex, ServerId } from "raft-ts";
import { SnapshotSender } from "./sender.js";
import type { SnapshotSenderOptions } from "./sender.js";

/**
 * Marks a transfer that a member requested in order to replace its damaged store. All messages of such a transfer carry
 * this term in place of a real one. It is 0 so that older versions ignore the messages.
 */
export const HEALING_TERM = term(0);

/** Whether the message says that the member has no snapshot to offer. */
export function isRefusal({ kind, transfer }: SnapshotMessage): boolean {
  return kind === "done" && transfer === 0;
}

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
        if (!ok) this.#refuse(peer);
      },
    });
  }

  received(from: ServerId, message: SnapshotMessage, nowMs: number): void {
    if (message.term !== HEALING_TERM) return;
    if (message.kind === "fetch" && !this.#accepts(from, message, nowMs)) this.#refuse(from);
    else if (!isRefusal(message)) this.sender.received(from, message, nowMs);
  }

  #accepts(to: ServerId, { next, transfer }: SnapshotMessage & { kind: "fetch" }, nowMs: number): boolean {
    const { appliedIndex, logBase, self } = this.#options;
    const covered = this.sender.coveredFor(to);
    const applied = appliedIndex();
    if (applied === null) return false;
    if (transfer !== 0) return covered !== null;
    // In the first request, `next` is the lowest snapshot index that the member can use.
    const base = { ...logBase(), index: logIndex(next) };
    if (applied < base.index) return false;
    if (covered === null || covered < base.index)
      this.sender.announced(
        [{ kind: "installSnapshot", from: self, to, term: HEALING_TERM, base, withData: true }],
        nowMs,
      );
    return true;
  }

  #refuse(to: ServerId): void {
    this.#options.send(to, { kind: "done", term: HEALING_TERM, transfer: 0 });
  }
}
