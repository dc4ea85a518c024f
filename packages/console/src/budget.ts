import type { ServerResponse } from "node:http";
import { Refusal } from "./replies.js";

/**
 * Limits the console's share of a node's HTTP requests, so that slow browsers cannot crowd out probes (C7). Strangers
 * have a share of their own, so that they cannot crowd out users either.
 */
const SHARES = { strangers: 1 / 8, admitted: 3 / 8 };
const UNREAD_BYTES_MAX = 64 * 1024 * 1024;
/** A call that takes longer is cut off. The page gives up after the same time. */
const CALL_MS_MAX = 30_000;

export class CallBudget {
  readonly #calls = { strangers: new Set<ServerResponse>(), admitted: new Set<ServerResponse>() };
  readonly #requestsMax: number;

  /** @param requestsMax the number of HTTP requests that the node serves at once. */
  constructor(requestsMax: number) {
    this.#requestsMax = requestsMax;
  }

  /** Counts a call until its reply has been sent. @throws {Refusal} OVERLOADED. */
  enter(share: keyof typeof SHARES, response: ServerResponse): void {
    const calls = this.#calls[share];
    if (calls.size >= SHARES[share] * this.#requestsMax) throw overloaded();
    if (response.destroyed) return;
    const { socket } = response.req;
    const timer = setTimeout(() => {
      // Node.js emits no "close" for a pipelined response whose socket has gone.
      calls.delete(response);
      if (!socket.destroyed) response.destroy();
    }, CALL_MS_MAX).unref();
    calls.add(response);
    response.once("close", () => {
      clearTimeout(timer);
      calls.delete(response);
    });
  }

  /** Must be called before a read's reply is sent. @throws {Refusal} OVERLOADED. */
  checkUnread(): void {
    let bytes = 0;
    for (const { writableLength } of this.#calls.admitted) bytes += writableLength;
    if (bytes > UNREAD_BYTES_MAX) throw overloaded();
  }
}

function overloaded(): Refusal {
  return new Refusal("OVERLOADED", "the console of this node is too busy: try again in a moment");
}
