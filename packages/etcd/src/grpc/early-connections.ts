import type { Socket } from "node:net";
import { clearTimeout, setTimeout } from "@raftkv/protocol/timers";

/**
 * Leaves connections of gRPC without an answer while the node starts, as etcd does. Clients then take the node for one that is still
 * connecting, and send their calls to other members or wait. Errors would reach their programs, and end clientv3's watches for good.
 */
export class EarlyConnections {
  readonly #waitMsMax: number;
  readonly #waiting = new Set<() => void>();
  #hasStarted = false;

  /** After `waitMsMax` a connection is served anyway, so that its client hears why the node does not start. */
  constructor(waitMsMax: number) {
    this.#waitMsMax = waitMsMax;
  }

  /** `serve` is not called for a socket that is destroyed meanwhile. */
  whenStarted(socket: Socket, serve: () => void): void {
    if (this.#hasStarted) {
      serve();
      return;
    }
    const goOn = (): void => {
      clearTimeout(timer);
      this.#waiting.delete(goOn);
      socket.off("close", goOn);
      if (socket.destroyed) return;
      socket.resume();
      serve();
    };
    const timer = setTimeout(goOn, this.#waitMsMax);
    this.#waiting.add(goOn);
    socket.pause().on("close", goOn);
  }

  /** The node serves now, or stops. */
  release(): void {
    if (this.#hasStarted) return;
    this.#hasStarted = true;
    for (const goOn of this.#waiting) goOn();
  }
}
