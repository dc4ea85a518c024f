import type { Socket } from "node:net";
import { clearTimeout, setTimeout } from "@raftkv/base/timers";

/**
 * Holds new gRPC connections until the node has started, as etcd does. Clients see the node
 * as still connecting, so they wait or use another member. If the node returned an error instead, clientv3 would pass
 * the error to the application and permanently close its watches.
 */
export class EarlyConnections {
  readonly #waitMs: number;
  readonly #waiting = new Set<() => void>();
  #hasStarted = false;

  constructor(requestTimeoutMs: number) {
    this.#waitMs = requestTimeoutMs;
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
    const timer = setTimeout(proceed, this.#waitMs);
    this.#waiting.add(proceed);
    socket.on("close", proceed);
  }

  release(): void {
    this.#hasStarted = true;
    for (const proceed of this.#waiting) proceed();
  }
}
