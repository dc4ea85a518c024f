import type { ServerResponse } from "node:http";
import { Refusal } from "./replies.js";

/**
 * Limits the console's share of a node's HTTP requests, so that slow browsers cannot crowd out probes (C7). Callers
 * who have not logged in have a share of their own, so that they cannot crowd out users either.
 */
const SHARES = { anonymous: 1 / 8, admitted: 3 / 8 };
const UNREAD_BYTES_MAX = 64 * 1024 * 1024;
/** A call that takes longer is cut off. The page gives up after the same time. */
const CALL_MS_MAX = 30_000;

/** Maps each call in progress to its sender, oldest first. */
type Calls = Map<ServerResponse, string>;

export class CallBudget {
  readonly #calls: Record<keyof typeof SHARES, Calls> = { anonymous: new Map(), admitted: new Map() };
  readonly #requestsMax: number;

  /** @param requestsMax the number of HTTP requests that the node serves at once. */
  constructor(requestsMax: number) {
    this.#requestsMax = requestsMax;
  }

  /** Counts a call until its reply has been sent. @throws {Refusal} OVERLOADED. */
  enter(share: keyof typeof SHARES, sender: string, response: ServerResponse): void {
    const calls = this.#calls[share];
    if (calls.size >= SHARES[share] * this.#requestsMax && !evictFor(calls, sender)) throw overloaded();
    if (response.destroyed) return;
    const { socket } = response.req;
    const timer = setTimeout(() => {
      // Node.js emits no "close" for a pipelined response whose socket has gone.
      calls.delete(response);
      if (!socket.destroyed) response.destroy();
    }, CALL_MS_MAX).unref();
    calls.set(response, sender);
    response.once("close", () => {
      clearTimeout(timer);
      calls.delete(response);
    });
  }

  /**
   * Refuses a read while too many bytes of earlier replies are still unsent.
   * @throws {Refusal} OVERLOADED.
   */
  checkUnread(): void {
    let bytes = 0;
    for (const { writableLength } of this.#calls.admitted.keys()) bytes += writableLength;
    if (bytes > UNREAD_BYTES_MAX) throw overloaded();
  }
}

/** Aborts the oldest call of the sender with the most calls, unless it would then have fewer than the newcomer. */
function evictFor(calls: Calls, newcomer: string): boolean {
  const bySender = new Map<string, ServerResponse[]>();
  for (const [response, sender] of calls) {
    if (!bySender.has(sender)) bySender.set(sender, []);
    bySender.get(sender)?.push(response);
  }
  const [busiestCalls = []] = [...bySender.values()].sort((one, other) => other.length - one.length);
  const [oldest] = busiestCalls;
  // That sender loses a call and the newcomer gains one, so the sender must be two ahead.
  if (oldest === undefined || busiestCalls.length < (bySender.get(newcomer)?.length ?? 0) + 2) return false;
  calls.delete(oldest);
  oldest.destroy();
  return true;
}

function overloaded(): Refusal {
  return new Refusal("OVERLOADED", "the console of this node is too busy: try again in a moment");
}
