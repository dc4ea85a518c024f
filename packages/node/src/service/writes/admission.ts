import type { LeaderHint } from "@raftkv/protocol";
import { STOPPING, noSpace, notLeader, overloaded } from "../../base/refusals.js";
import type { RequestRefusal } from "../../base/refusals.js";
import type { Group } from "../../group/group.js";
import type { ServingGroup } from "../../group/serving.js";
import { ClientProposal } from "../../group/writes/client-proposal.js";
import type { WriteOrigin } from "../../group/writes/client-proposal.js";
import { detachFromFrame } from "../../group/writes/log-proposal.js";
import type { LogProposal } from "../../group/writes/log-proposal.js";
import { ByteBudget } from "../../pace/byte-budget.js";
import type { WriteCall } from "../forward/call.js";
import { CalendarGate } from "./calendar-gate.js";
import { FormatGate } from "./format-gate.js";
import { growsStore } from "./grows-store.js";

/**
 * A write holds a permit, which reserves its size in the budget of in-flight bytes, until it is answered. The permit
 * comes from the node that received the write from the client (C2).
 */
type PermitHolder = ClientProposal | WriteCall;

/** Writes that wait for a permit may total `limitBytes + WAITING_BYTES`, so a small limit still allows a queue. */
const WAITING_BYTES = 16 * 1024 * 1024;

export interface WriteAdmissionOptions {
  /** The node's limit on bytes of writes in flight. It is at least the size of the largest write (C2). */
  readonly limitBytes: number;
  readonly group: () => Group | null;
  readonly serving: () => ServingGroup | null;
  readonly space: WriteSpace;
}

/** The free disk space, as write admission sees it (W12). */
export interface WriteSpace {
  readonly admits: boolean;
  /** True while the disk, even if it counts as full, still has room for writes that do not grow the store. */
  readonly takesEntries: boolean;
  readonly freeBytes: number;
  readonly neededBytes: number;
  spend(bytes: number): void;
}

/**
 * Decides on the leader whether a client's write may enter the log. The write waits until all members support its log
 * format (F10) and, if it needs a timestamp, until the leader knows the cluster's time (F11). It is refused if the disk
 * is full (W12). Reads and replicated entries bypass admission.
 */
export class WriteAdmission {
  readonly budget: ByteBudget<PermitHolder>;
  readonly #group: () => Group | null;
  readonly #space: WriteSpace;
  readonly #formatGate: FormatGate;
  readonly #calendarGate: CalendarGate;
  #closed = false;
  #proposed = 0;

  constructor({ limitBytes, group, serving, space }: WriteAdmissionOptions) {
    this.#group = group;
    this.#space = space;
    this.#formatGate = new FormatGate(serving, (proposal) => this.#calendarGate.pass(proposal));
    this.#calendarGate = new CalendarGate(serving, (proposal) => this.#accept(proposal));
    this.budget = new ByteBudget<PermitHolder>({
      limitBytes,
      waitingBytesMax: limitBytes + WAITING_BYTES,
      onGranted: (write) => this.#permitted(write),
    });
  }

  get proposed(): number {
    return this.#proposed;
  }

  get isWaiting(): boolean {
    return this.budget.waiting > 0 || this.#formatGate.isWaiting || this.#calendarGate.isWaiting;
  }

  admit(proposal: LogProposal): void {
    this.#formatGate.pass(proposal);
  }

  /** Gets the permit for a write that this node will forward to the leader. */
  reserve(call: WriteCall): void {
    if (this.#closed) call.fail(STOPPING);
    else this.#takePermit(call);
  }

  tick(nowMs: number): void {
    for (const write of this.budget.expire(nowMs)) refuse(write, full(this.budget));
    this.#formatGate.tick(nowMs);
    this.#calendarGate.tick(nowMs);
  }

  /** Redirects the queued writes to the new leader. Writes already in the log keep waiting for their outcome. */
  leadershipLost(leader: LeaderHint | null): void {
    this.#refuseWaiting((write) => write.needsLeader, notLeader(leader));
  }

  /** Refuses the waiting writes for which the disk has no room any more (W12). */
  spaceLost(): void {
    const refusal = noSpace(this.#space.freeBytes, this.#space.neededBytes);
    this.#refuseWaiting((write) => write.needsLeader && !this.#hasRoomFor(write), refusal);
  }

  /** Drops a closed connection's waiting writes. Writes already in the log keep their permits until they finish. */
  disconnected(origin: WriteOrigin): void {
    this.#refuseWaiting((write) => write.needsLeader && write.origin === origin, STOPPING);
  }

  /** Refuses all waiting writes, none of which has had any effect (C4). */
  close(): void {
    this.#closed = true;
    this.#refuseWaiting(() => true, STOPPING);
  }

  #accept(proposal: LogProposal): void {
    const group = this.#group();
    const space = this.#space;
    if (this.#closed || group === null) proposal.refused(STOPPING);
    else if (!group.leads) proposal.refused(notLeader(group.leader));
    else if (!this.#hasRoomFor(proposal)) proposal.refused(noSpace(space.freeBytes, space.neededBytes));
    else {
      space.spend(proposal.bytes);
      // A forwarded write already holds a permit on the node that forwarded it, so it takes none here. Otherwise two
      // members could deadlock, each waiting for the other's permits (C2).
      if (proposal instanceof ClientProposal) this.#takePermit(proposal);
      else this.#propose(proposal);
    }
  }

  #hasRoomFor({ command }: LogProposal): boolean {
    const { admits, takesEntries } = this.#space;
    return admits || (takesEntries && !growsStore(command, this.#hasStream));
  }

  readonly #hasStream = (name: Uint8Array): boolean => {
    const replica = this.#group()?.data?.replica;
    return replica?.damage === null && replica.machine.streams.has(name);
  };

  #takePermit(write: PermitHolder): void {
    const answer = this.budget.take(write);
    if (answer === "granted") this.#permitted(write);
    else if (answer === "waiting") detachFromFrame(write);
    else refuse(write, full(this.budget));
  }

  #permitted(write: PermitHolder): void {
    if (write.needsLeader) this.#propose(write);
    else if (this.#closed) write.fail(STOPPING);
    else write.caller.permitted(write);
  }

  #propose(proposal: LogProposal): void {
    const group = this.#group();
    if (this.#closed || group === null) proposal.refused(STOPPING);
    else {
      this.#proposed += 1;
      group.propose(proposal);
    }
  }

  #refuseWaiting(matches: (write: PermitHolder) => boolean, refusal: RequestRefusal): void {
    for (const write of this.budget.remove(matches)) refuse(write, refusal);
  }
}

function refuse(write: PermitHolder, refusal: RequestRefusal): void {
  if (write.needsLeader) write.refused(refusal);
  else write.fail(refusal);
}

function full({ inflightBytes, limitBytes, waiting }: ByteBudget<PermitHolder>): RequestRefusal {
  return overloaded(
    `${inflightBytes} of ${limitBytes} bytes of writes are in flight, and ${waiting} writes wait`,
  );
}
