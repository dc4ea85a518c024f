import { performance, setTimeout } from "@raftkv/base/timers";
import type { RequestRefusal } from "../../base/refusals.js";
import type { Service } from "../service.js";

type Waiting = Pick<Service, "leader"> & { readonly options: Pick<Service["options"], "requestTimeoutMs"> };

const RETRY_MS = 25;

/**
 * Retries a read that was refused for lack of a leader, until the request timeout, as the node does for writes. It is
 * for the protocols whose clients do not retry (E4).
 */
export class ElectionWait {
  readonly #service: Waiting;
  readonly #endsMs = new WeakMap<object, number>();

  constructor(service: Waiting) {
    this.#service = service;
  }

  /** Calls `again` soon and returns true, if the read lacked only a leader and still has time. */
  willRetry(read: object, { lacksLeader }: RequestRefusal, again: () => void): boolean {
    if (lacksLeader !== true) return false;
    const nowMs = performance.now();
    const endMs = this.#endsMs.get(read) ?? nowMs + this.#service.options.requestTimeoutMs;
    if (nowMs >= endMs) return false;
    this.#endsMs.set(read, endMs);
    this.#whenLeaderKnown(endMs, again);
    return true;
  }

  #whenLeaderKnown(endMs: number, again: () => void): void {
    setTimeout(() => {
      if (this.#service.leader === null && performance.now() < endMs) this.#whenLeaderKnown(endMs, again);
      else again();
    }, RETRY_MS).unref();
  }
}
