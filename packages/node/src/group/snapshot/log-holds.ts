import type { SnapshotMessage } from "@raftkv/protocol";
import type { ServerId } from "raft-ts";
import { dataMembers } from "../replica/hash-reports.js";
import type { ReceivedSnapshot, SnapshotReceiverOptions } from "./receiver.js";

const REPORT_EVERY_MS = 500;

export interface LogHoldsOptions extends Pick<SnapshotReceiverOptions, "idleMs" | "send"> {
  readonly self: ServerId;
}

/** A hold has the form of an acknowledgement, which earlier releases ignore. No transfer has the id 0. */
export function isHold(message: SnapshotMessage): message is SnapshotMessage & { kind: "ack" } {
  return message.kind === "ack" && message.transfer === 0 && message.next > 0;
}

/**
 * A member that receives a snapshot tells all others its index, and they keep the entries after it. Any of them may
 * lead by the time that the snapshot is installed, and would otherwise have to send another (R35).
 */
export class LogHolds {
  readonly #options: LogHoldsOptions;
  readonly #holds = new Map<ServerId, { readonly index: number; readonly heardMs: number }>();
  #reportedMs = -Infinity;

  constructor(options: LogHoldsOptions) {
    this.#options = options;
  }

  /** The index after which some member needs the log, or Infinity. */
  get lowest(): number {
    return Math.min(...[...this.#holds.values()].map(({ index }) => index));
  }

  received(from: ServerId, message: SnapshotMessage, nowMs: number): void {
    if (isHold(message)) this.#holds.set(from, { index: message.next, heardMs: nowMs });
  }

  /** `arriving` is this member's own snapshot. */
  tick(arriving: ReceivedSnapshot | null, nowMs: number): void {
    const { idleMs, self, send } = this.#options;
    for (const [member, { heardMs }] of this.#holds)
      if (nowMs - heardMs >= idleMs) this.#holds.delete(member);
    if (arriving === null || nowMs - this.#reportedMs < REPORT_EVERY_MS) return;
    this.#reportedMs = nowMs;
    const { base, from, term } = arriving;
    for (const member of new Set([from, ...dataMembers(base.configuration)]))
      if (member !== self) send(member, { kind: "ack", term, transfer: 0, next: base.index });
  }
}
