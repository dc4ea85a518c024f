import { Op } from "@raftkv/protocol";
import type { Reply } from "@raftkv/protocol";
import { performance, setTimeout } from "@raftkv/protocol/timers";
import type { DialTarget, Outgoing, Requester, TopologyListener } from "../transport/connection-listeners.js";
import type { Connection } from "../transport/connection.js";
import { isRefusal } from "./pending-request.js";

/** A renewal is sent a second time once it has been unanswered for this long. */
const HEDGE_MS = 100;
const FEW_REQUESTS = 16;

type Dial = (target: DialTarget, topology: TopologyListener, replied: Requester["replied"]) => Connection;

/**
 * Repeats late renewals over a second connection to the same node, because nothing can overtake the requests and
 * replies that are already in a socket (C5). That connection lasts only until they are answered. Its failures are
 * ignored, since the first copies are still under way.
 */
export class RenewalHedge {
  readonly #dial: Dial;
  readonly #replied: Requester["replied"];
  readonly #secondOf = new Map<Connection, Connection>();
  #closed = false;

  constructor(dial: Dial, replied: Requester["replied"]) {
    this.#dial = dial;
    this.#replied = replied;
  }

  /** Notes a renewal that has been sent. If little is ahead of it, a second copy would be no faster. */
  sent(first: Connection, id: number): void {
    setTimeout(() => {
      if (this.#closed || first.inFlight.get(id) === undefined || !isBusy(first)) return;
      if (this.#secondOf.has(first)) this.sent(first, id);
      else this.#hedge(first);
    }, HEDGE_MS).unref();
  }

  async close(): Promise<void> {
    this.#closed = true;
    await Promise.all([...this.#secondOf.values()].map((second) => second.close()));
  }

  #hedge(first: Connection): void {
    const ignore = (): void => {};
    const end = (second: Connection): void => {
      if (this.#secondOf.get(first) === second) this.#secondOf.delete(first);
      void second.close();
    };
    const opened = (second: Connection): void => {
      for (const renewal of first.inFlight.values(isRenewal))
        second.send({ ...renewal, toWire: (now) => renewal.toWire(now) }, performance.now());
      second.flush();
      if (second.inFlight.size === 0) end(second);
    };
    const replied = (second: Connection, replies: readonly Reply[]): void => {
      for (const { requestId } of replies) second.inFlight.delete(requestId);
      this.#replied(
        first,
        replies.filter((reply) => !isRefusal(reply)),
      );
    };
    const { address, isRelayed, welcome } = first;
    const dialled = this.#dial(
      { address, isRelayed, clusterId: welcome?.clusterId ?? null },
      { opened, idle: end, down: end, leaderChanged: ignore, membersChanged: ignore },
      replied,
    );
    this.#secondOf.set(first, dialled);
  }
}

/** A holder's check must keep up with its renewals, or a lock that was taken away would seem to be held (C23). */
export function isRenewal({ call }: Pick<Outgoing, "call">): boolean {
  return call.op === Op.leaseKeepAlive || call.isCheck === true;
}

/** Any read may have a large reply. */
function isBusy({ congested, inFlight }: Connection): boolean {
  if (congested || inFlight.size > FEW_REQUESTS) return true;
  return inFlight
    .values()
    .some(
      ({ call }) =>
        call.isBulk === true || !(call.isWrite || call.op === Op.sessionKeepAlive || isRenewal({ call })),
    );
}
