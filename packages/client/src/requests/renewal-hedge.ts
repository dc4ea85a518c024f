// The rule: any late renewal is repeated over a second connection, which finds the leader and logs in like any other.
// The first answer counts. A renewal is late once a tenth of its timeout has passed without a reply. The second
// connection closes once the first answers a renewal in time again, unless it was the third within a minute.
//
// A renewal needs this because nothing can overtake the requests and replies that are already in a socket (C5).
import { Op } from "@raftkv/protocol";
import type { RaftKvError } from "@raftkv/protocol";
import { clearTimeout, performance, setImmediate, setTimeout } from "@raftkv/base/timers";
import type { Timer } from "@raftkv/base/timers";
import type { PendingRequest } from "./pending-request.js";
import type { Requests } from "./requests.js";

/** The second connection stays at most this long after its last use. */
const IDLE_MS = 10_000;
/** After this many dials the second connection stays open, or it might be dialed for every other renewal. */
const UNSTEADY = { dials: 3, withinMs: 60_000 };

interface SecondConnection {
  readonly dispatcher: Pick<Requests, "submit">;
  close(): Promise<void>;
}

/** Whether a request is a renewal, or a holder's check of its lock, which must keep up with the renewals (C23). */
export function isRenewal({ call }: PendingRequest): boolean {
  return call.op === Op.leaseKeepAlive || call.isCheck === true;
}

export class RenewalHedge {
  /** The quota that has refused the second connection, or null. A lease that is lost meanwhile names it. */
  refusal: RaftKvError | null = null;
  readonly #open: () => SecondConnection;
  #second: SecondConnection | null = null;
  #idleTimer: Timer | null = null;
  /** These renewals have been repeated, and still wait for the first connection. */
  readonly #late = new Set<PendingRequest>();
  /** These are the times of the latest dial, and of those in the minute before it. */
  #dialsAtMs: number[] = [];

  constructor(open: () => SecondConnection) {
    this.#open = open;
  }

  /** Repeats the renewal once it is late. */
  watch(renewal: PendingRequest): void {
    const look = (): void => {
      if (renewal.ended) return;
      // While the client has no connection to send it on, dialing the same nodes twice would not help.
      if (renewal.connection === null && this.#second === null) this.watch(renewal);
      else this.#repeat(renewal);
    };
    // After a blocked event loop, `setImmediate` lets the reply be read first.
    setTimeout(() => setImmediate(look), renewal.timeoutMs / 10).unref();
  }

  /** Notes that a request has ended on the first connection, and closes the second if the first is prompt again. */
  ended(request: PendingRequest, isAnswered: boolean): void {
    if (!isRenewal(request)) return;
    const wasLate = this.#late.delete(request);
    if (wasLate || !isAnswered || this.#second === null) return;
    if (this.#late.size === 0 && this.#dialsAtMs.length < UNSTEADY.dials) void this.hangUp();
  }

  /** Closes the second connection. The next late renewal opens another. */
  async hangUp(): Promise<void> {
    const second = this.#second;
    this.#second = this.refusal = null;
    clearTimeout(this.#idleTimer);
    await second?.close();
  }

  #dial(): SecondConnection {
    const nowMs = performance.now();
    this.#dialsAtMs = [...this.#dialsAtMs.filter((atMs) => nowMs - atMs < UNSTEADY.withinMs), nowMs];
    return this.#open();
  }

  #repeat(renewal: PendingRequest): void {
    const { call, resolve, timeoutMs } = renewal;
    clearTimeout(this.#idleTimer);
    this.#idleTimer = setTimeout(() => void this.hangUp(), timeoutMs + IDLE_MS);
    this.#second ??= this.#dial();
    this.#late.add(renewal);
    this.#second.dispatcher.submit(call, timeoutMs, null).then(
      (result) => {
        this.refusal = null;
        return resolve(result);
      },
      // A failure does not end the renewal, because its first copy may still be answered.
      (error: RaftKvError) => {
        if (error.code === "QUOTA_EXCEEDED") this.refusal = error;
        this.watch(renewal);
      },
    );
  }
}
