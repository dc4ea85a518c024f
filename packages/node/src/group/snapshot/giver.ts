import type { SnapshotMessage } from "@raftkv/protocol";
import { logIndex, term } from "raft-ts";
import type { LogBase, LogIndex, ServerId } from "raft-ts";
import { SnapshotSender } from "./sender.js";
import type { SnapshotSenderOptions } from "./sender.js";

/**
 * The term in all messages about a snapshot that a member has asked for itself. Nobody leads in it, so members of older versions
 * pass these messages by.
 */
export const ASKED = term(0);

/** Whether the member that was asked says that it has no snapshot to give. */
export function isRefusal({ kind, transfer }: SnapshotMessage): boolean {
  return kind === "done" && transfer === 0;
}

export interface SnapshotGiverOptions extends Omit<SnapshotSenderOptions, "announce" | "reported"> {
  readonly self: ServerId;
  readonly logBase: () => LogBase;
  /** How far the store has come; null while it is damaged or being exchanged. */
  readonly appliedIndex: () => LogIndex | null;
}

/**
 * Gives snapshots to members whose store is damaged. A store holds only what is committed, so any member may do that, whoever
 * leads (R26).
 */
export class SnapshotGiver {
  readonly sender: SnapshotSender;
  readonly #options: SnapshotGiverOptions;

  constructor(options: SnapshotGiverOptions) {
    this.#options = options;
    this.sender = new SnapshotSender({
      ...options,
      // The member that wants the snapshot repeats its question itself.
      announce: () => undefined,
      reported: (peer, ok) => {
        if (!ok) this.#refuse(peer);
      },
    });
  }

  received(from: ServerId, message: SnapshotMessage, nowMs: number): void {
    if (message.term !== ASKED) return;
    if (message.kind === "fetch" && !this.#accepts(from, message, nowMs)) this.#refuse(from);
    else if (!isRefusal(message)) this.sender.received(from, message, nowMs);
  }

  #accepts(to: ServerId, { next, transfer }: SnapshotMessage & { kind: "fetch" }, nowMs: number): boolean {
    const { appliedIndex, logBase, self } = this.#options;
    const covered = this.sender.coveredFor(to);
    const applied = appliedIndex();
    if (applied === null) return false;
    if (transfer !== 0) return covered !== null;
    // The first question names the least index that is of use.
    const base = { ...logBase(), index: logIndex(next) };
    if (applied < base.index) return false;
    if (covered === null || covered < base.index)
      this.sender.announced(
        [{ kind: "installSnapshot", from: self, to, term: ASKED, base, withData: true }],
        nowMs,
      );
    return true;
  }

  #refuse(to: ServerId): void {
    this.#options.send(to, { kind: "done", term: ASKED, transfer: 0 });
  }
}
