import type { ServerId } from "raft-ts";
import { dataMembers } from "../replica/hash-reports.js";
import type { ReceivedSnapshot, SnapshotReceiverOptions } from "./receiver.js";
import type { TransferMessage } from "./wire.js";

const REPORT_EVERY_MS = 500;

export interface LogRetentionOptions extends Pick<SnapshotReceiverOptions, "idleMs" | "send"> {
  readonly self: ServerId;
}

/**
 * A member that receives a snapshot tells all others its index, and they keep the entries after it. Any of them may
 * lead by the time that the snapshot is installed, and would otherwise have to send another (R35).
 */
export class LogRetention {
  readonly #options: LogRetentionOptions;
  readonly #requests = new Map<ServerId, { readonly index: number; readonly heardMs: number }>();
  #reportedMs = -Infinity;

  constructor(options: LogRetentionOptions) {
    this.#options = options;
  }

  /** The index after which some member needs the log, or Infinity. */
  get lowest(): number {
    return Math.min(...[...this.#requests.values()].map(({ index }) => index));
  }

  has(member: ServerId): boolean {
    return this.#requests.has(member);
  }

  received(from: ServerId, message: TransferMessage, nowMs: number): void {
    if (message.kind === "keepLog") this.#requests.set(from, { index: message.afterIndex, heardMs: nowMs });
  }

  /** Forgets the requests of silent members, and repeats this member's own while a snapshot is `arriving`. */
  tick(arriving: ReceivedSnapshot | null, nowMs: number): void {
    const { idleMs, self, send } = this.#options;
    for (const [member, { heardMs }] of this.#requests)
      if (nowMs - heardMs >= idleMs) this.#requests.delete(member);
    if (arriving === null || nowMs - this.#reportedMs < REPORT_EVERY_MS) return;
    this.#reportedMs = nowMs;
    const { base, from, term } = arriving;
    for (const member of new Set([from, ...dataMembers(base.configuration)]))
      if (member !== self) send(member, { kind: "keepLog", term, afterIndex: base.index });
  }
}
