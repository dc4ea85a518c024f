import type { Socket } from "node:net";
import type { ResolvedNodeOptions } from "@raftkv/node";
import { clearTimeout, setTimeout } from "@raftkv/protocol/timers";

/** Connections wait for a leader for at most this many election timeouts, since calls like Status need none. */
const ELECTIONS_MAX = 3;

type Times = Pick<ResolvedNodeOptions, "electionTimeoutMs" | "requestTimeoutMs">;

/**
 * Holds new gRPC connections until the node has loaded its data and found a leader, as etcd does. Clients see the node
 * as still connecting, so they wait or use another member. If the node returned an error instead, clientv3 would pass
 * the error to the application and permanently close its watches.
 */
export class EarlyConnections {
  readonly #times: Times;
  readonly #waiting = new Set<() => void>();
  #hasStarted = false;
  #firstTickMs: number | null = null;

  constructor(times: Times) {
    this.#times = times;
  }

  /** Calls `serve` once the node has started or the request timeout has passed, unless the socket is closed by then. */
  whenStarted(socket: Socket, serve: () => void): void {
    if (this.#hasStarted) {
      serve();
      return;
    }
    const proceed = (): void => {
      clearTimeout(timer);
      this.#waiting.delete(proceed);
      socket.off("close", proceed);
      if (!socket.destroyed) serve();
    };
    const timer = setTimeout(proceed, this.#times.requestTimeoutMs);
    this.#waiting.add(proceed);
    socket.on("close", proceed);
  }

  /** Releases the connections once a leader is known. Ticks begin only after the node has loaded its data. */
  tick(nowMs: number, node: { readonly leader: object | null }): void {
    if (this.#hasStarted) return;
    this.#firstTickMs ??= nowMs;
    const isLate = nowMs - this.#firstTickMs >= ELECTIONS_MAX * this.#times.electionTimeoutMs;
    if (node.leader !== null || isLate) this.release();
  }

  release(): void {
    this.#hasStarted = true;
    for (const proceed of this.#waiting) proceed();
  }
}
