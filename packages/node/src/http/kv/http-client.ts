import type { IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import { LinkProgress } from "@raftkv/protocol";
import { performance } from "@raftkv/base/timers";
import type { MonitoredConnection } from "../../net/connection-monitor.js";
import type { SocketClient } from "../../service/connection.js";
import type { KeptAccount, Service, ServiceConnection } from "../../service/service.js";

/**
 * The state of one connection that sends requests to `/kv`. It accounts for the connection's memory, and drops a client
 * that has stalled (C5, C7).
 */
export class HttpClient implements SocketClient, MonitoredConnection {
  readonly name = "http";
  /** `RequestBodies` accounts for the bodies. */
  readonly partialBytes = 0;
  /** This connection's share of the node's limit on buffered bytes. */
  readonly kept: KeptAccount;
  readonly connection: ServiceConnection;
  /** The number of requests whose replies are not yet sent. */
  requests = 0;
  isClosing = false;
  /** The number of requests that the service has not answered, including cancelled ones. */
  unanswered = 0;
  /** A callback for each request that waits for a change. It makes the request read again. */
  readonly waiters = new Set<() => void>();
  /** The latest request over HTTP/1.1, and the end of its reply. Pipelined requests must take effect in order. */
  latest: { readonly request: IncomingMessage; readonly ended: Promise<unknown> } | null = null;
  readonly socket: Socket;
  readonly #http2: MonitoredConnection | undefined;
  /** The values of the writes that the service has not answered, even if their requests are cancelled. */
  readonly #values = new Set<Buffer>();
  readonly #progress = new LinkProgress();
  #bytesRead = 0;
  #movedMs = performance.now();

  constructor(socket: Socket, service: Service, kept: KeptAccount, http2: MonitoredConnection | undefined) {
    this.#http2 = http2;
    this.socket = socket;
    this.kept = kept;
    this.connection = service.connect(this);
  }

  get unsentBytes(): number {
    return this.socket.destroyed ? 0 : (this.#http2?.unsentBytes ?? this.socket.writableLength);
  }

  /** No backpressure is needed here: the requests wait in the service, and `unanswered` limits their number. */
  onFull(): void {}

  /** Charges a value's size to `kept` until `release`. Returns null, or the reason why the value does not fit. */
  keep(value: Buffer): string | null {
    const whyNot = this.socket.destroyed ? "the client has gone" : this.kept.whyNoRoom(value.length);
    if (whyNot !== null) return whyNot;
    this.kept.take(value.length);
    this.#values.add(value);
    return null;
  }

  release(value: Buffer): void {
    if (this.#values.delete(value)) this.kept.give(value.length);
  }

  close(): void {
    this.connection.close();
    for (const value of this.#values) this.release(value);
  }

  /**
   * Called periodically. Drops the connection if it has waited `silenceMs` for the client to send or read. `wasAsleep`
   * means that this process was stalled, which does not count against the client.
   */
  look(nowMs: number, wasAsleep: boolean, silenceMs: number): void {
    const socket = this.socket;
    const hasMoved = this.#progress.hasMoved(socket) || socket.bytesRead !== this.#bytesRead;
    this.#bytesRead = socket.bytesRead;
    const awaitsClient = this.unsentBytes > 0 || this.latest?.request.complete === false;
    if (hasMoved || wasAsleep || !awaitsClient) this.#movedMs = nowMs;
    else if (nowMs - this.#movedMs >= silenceMs) this.drop();
  }

  /** Closes an HTTP/1.1 connection once it is idle. An HTTP/2 connection is closed by its own server. */
  goAway(): void {
    this.isClosing = true;
    this.wake();
    if (this.latest !== null && this.requests === 0) this.socket.destroySoon();
  }

  wake(): void {
    for (const wake of this.waiters) wake();
  }

  drop(): void {
    this.socket.destroy();
  }
}
