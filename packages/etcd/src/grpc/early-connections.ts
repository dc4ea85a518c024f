import type { Socket } from "node:net";
import type { ResolvedNodeOptions } from "@raftkv/node";
import { clearTimeout, setTimeout } from "@raftkv/protocol/timers";

/** A node that finds no leader for so many election timeouts serves what needs none, such as its status. */
const ELECTIONS_MAX = 3;

type Times = Pick<ResolvedNodeOptions, "electionTimeoutMs" | "requestTimeoutMs">;

/**
 * Leaves connections of gRPC without an answer until the node has its data and a leader, as etcd does. Clients then take the node for one that is still
 * connecting, and send their calls to other members or wait. Errors would reach their programs, and end clientv3's watches for good.
 */
export class EarlyConnections {
  readonly #times: Times;
  readonly #waiting = new Set<() => void>();
  #hasStarted = false;
  #firstTickMs: number | null = null;

  constructor(times: Times) {
    this.#times = times;
  }

  /**
   * After the time of a request a connection is served anyway, so that its client hears why the node does not start. `serve` is not
   * called for a socket that is destroyed meanwhile.
   */
  whenStarted(socket: Socket, serve: () => void): void {
    if (this.#hasStarted) {
      serve();
      return;
    }
    const goOn = (): void => {
      clearTimeout(timer);
      this.#waiting.delete(goOn);
      socket.off("close", goOn);
      if (!socket.destroyed) serve();
    };
    const timer = setTimeout(goOn, this.#times.requestTimeoutMs);
    this.#waiting.add(goOn);
    socket.on("close", goOn);
  }

  /** Ticks begin when the node has its data. */
  tick(nowMs: number, node: { readonly leader: object | null }): void {
    if (this.#hasStarted) return;
    this.#firstTickMs ??= nowMs;
    const isLate = nowMs - this.#firstTickMs >= ELECTIONS_MAX * this.#times.electionTimeoutMs;
    if (node.leader !== null || isLate) this.release();
  }

  /** The node serves now, or stops. */
  release(): void {
    this.#hasStarted = true;
    for (const goOn of this.#waiting) goOn();
  }
}
