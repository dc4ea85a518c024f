import type { Command } from "@raftkv/fsm";
import { STOPPING, overloaded } from "../../base/refusals.js";
import type { RequestRefusal } from "../../base/refusals.js";
import { detachFromFrame } from "../../group/writes/log-proposal.js";
import { ByteBudget } from "../../scheduling/byte-budget.js";
import type { Permitted } from "../../scheduling/byte-budget.js";

/** Writes that wait for a permit may total `limitBytes + WAITING_BYTES`, so a small limit still allows a queue. */
const WAITING_BYTES = 16 * 1024 * 1024;

export interface BudgetedWrite extends Permitted {
  command: Command;
  /** Takes the write's next step, once it has its permit. */
  proceed(): void;
  refused(refusal: RequestRefusal): void;
}

/**
 * Limits the bytes of the writes in flight. A write needs a *permit*, a reservation of its size, and queues for one
 * while the limit is used up. The node that received the write from the client holds the permit until it answers.
 *
 * A forwarded write takes no second permit on the leader. Otherwise two members could each hold permits while they wait
 * for those of the other (C2).
 */
export class WriteBudget extends ByteBudget<BudgetedWrite> {
  #isClosed = false;

  /** @param limitBytes is at least the size of the largest write. */
  constructor(limitBytes: number) {
    super({
      limitBytes,
      waitingBytesMax: limitBytes + WAITING_BYTES,
      onGranted: (write) => this.#granted(write),
    });
  }

  /** Starts, queues or refuses a write. A queued write is copied, so that it does not pin its whole network frame. */
  reserve(write: BudgetedWrite): void {
    const answer = this.#isClosed ? "closed" : this.take(write);
    if (answer === "granted") write.proceed();
    else if (answer === "waiting") detachFromFrame(write);
    else write.refused(answer === "closed" ? STOPPING : this.#full());
  }

  tick(nowMs: number): void {
    for (const write of this.expire(nowMs)) write.refused(this.#full());
  }

  refuseWaiting(matches: (write: BudgetedWrite) => boolean, refusal: RequestRefusal): void {
    for (const write of this.remove(matches)) write.refused(refusal);
  }

  /** Refuses all waiting writes, none of which has had any effect (C4). */
  close(): void {
    this.#isClosed = true;
    this.refuseWaiting(() => true, STOPPING);
  }

  #granted(write: BudgetedWrite): void {
    if (this.#isClosed) write.refused(STOPPING);
    else write.proceed();
  }

  #full(): RequestRefusal {
    const { inflightBytes, limitBytes, waiting } = this;
    return overloaded(
      `${inflightBytes} of ${limitBytes} bytes of writes are in flight, and ${waiting} writes wait`,
    );
  }
}
