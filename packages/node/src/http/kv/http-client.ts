import type { IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import { LinkProgress } from "@raftkv/protocol";
import { performance } from "@raftkv/protocol/timers";
import type { MonitoredConnection } from "../../net/connection-monitor.js";
import type { KeptAccount, Service, ServiceClient, ServiceConnection } from "../../service/service.js";

/** One socket with requests to `/kv`, as the service and the node's limits see it (C5, C7). */
export class HttpClient implements ServiceClient, MonitoredConnection {
  readonly name = "http";
  /** `RequestBodies` accounts for the bodies. */
  readonly partialBytes = 0;
  readonly kept: KeptAccount;
  readonly connection: ServiceConnection;
  /** The number of requests whose replies are not yet sent. */
  requests = 0;
  isClosing = false;
  /** The latest request over HTTP/1.1, and the end of its reply. Pipelined requests must take effect in order. */
  latest: { readonly request: IncomingMessage; readonly ended: Promise<unknown> } | null = null;
  readonly #socket: Socket;
  readonly #progress = new LinkProgress();
  #bytesRead = 0;
  #movedMs = performance.now();

  constructor(socket: Socket, service: Service, kept: KeptAccount) {
    this.#socket = socket;
    this.kept = kept;
    this.connection = service.connect(this);
  }

  get unsentBytes(): number {
    return this.#socket.destroyed ? 0 : this.#socket.writableLength;
  }

  /** HTTP limits the number of a socket's requests, and `kept` their size. */
  onFull(): void {}

  look(nowMs: number, wasAsleep: boolean, silenceMs: number): void {
    const socket = this.#socket;
    const hasMoved = this.#progress.hasMoved(socket) || socket.bytesRead !== this.#bytesRead;
    this.#bytesRead = socket.bytesRead;
    const awaitsClient = this.unsentBytes > 0 || this.latest?.request.complete === false;
    if (hasMoved || wasAsleep || !awaitsClient) this.#movedMs = nowMs;
    else if (nowMs - this.#movedMs >= silenceMs) this.drop();
  }

  /** An HTTP/2 connection is closed by its own server. */
  goAway(): void {
    this.isClosing = true;
    if (this.latest !== null && this.requests === 0) this.#socket.destroySoon();
  }

  drop(): void {
    this.#socket.destroy();
  }
}
