import type { IncomingMessage, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { delay, performance } from "@raftkv/protocol/timers";
import type { ConnectionMonitor, MonitoredConnection } from "../client/connection-monitor.js";
import type { SocketThrottle } from "../client/scheduling/socket-throttle.js";
import type { RepeatedLines } from "../log-lines/repeated-lines.js";
import type { KeptBytes } from "../pace/kept-bytes.js";
import type { Guest, GuestConnection, GuestHost } from "./guest.js";

/** A node that stops waits so long at most for the calls that it has taken. */
const DRAIN_MS = 2_000;
const DRAIN_LOOK_MS = 2;

export interface GuestEntranceOptions {
  readonly monitor: ConnectionMonitor;
  /** The set that the monitor watches. */
  readonly monitored: Set<MonitoredConnection>;
  readonly kept: KeptBytes;
  readonly throttle: SocketThrottle;
  readonly lines: RepeatedLines;
  /** Whether one more client may come in. */
  readonly hasRoom: () => boolean;
  readonly onNoRoom: (socket: Socket) => void;
  readonly onPage: GuestHost["page"];
  readonly onCut: () => void;
}

/** Lets a guest's clients in as far as there is room, and keeps account of them. */
export class GuestEntrance implements GuestHost {
  readonly guest: Guest;
  readonly kept: KeptBytes;
  readonly #options: GuestEntranceOptions;
  readonly #sockets = new Set<Socket>();
  readonly #offeredBoth = new WeakSet<Socket>();
  #isStopping = false;

  constructor(guest: Guest, options: GuestEntranceOptions) {
    this.guest = guest;
    this.kept = options.kept;
    this.#options = options;
  }

  get connections(): number {
    return this.#sockets.size;
  }

  get isCrowded(): boolean {
    return this.#options.monitor.isCrowded;
  }

  /** A node that stops takes no more clients of gRPC. It serves probes and proxies as long as it listens, as it does over HTTP/1.1. */
  admitHttp2(socket: Socket): boolean {
    return (!this.#isStopping || this.mayWantPages(socket)) && this.admit(socket);
  }

  /**
   * Chooses among the protocols that a client of TLS offers. A proxy that carries gRPC offers both, so HTTP/2 comes first, as in etcd.
   * A probe does too, and must be answered also when there is no room for another client: HTTP/1.1 needs none for pages.
   */
  chooseProtocol(socket: Socket, offered: readonly string[]): string | undefined {
    const hasHttp2 = offered.includes("h2");
    if (!offered.includes("http/1.1")) return hasHttp2 ? "h2" : undefined;
    this.#offeredBoth.add(socket);
    return hasHttp2 && this.#options.hasRoom() ? "h2" : "http/1.1";
  }

  mayWantPages(socket: Socket): boolean {
    return this.#offeredBoth.has(socket);
  }

  page(request: IncomingMessage, response: ServerResponse): void {
    this.#options.onPage(request, response);
  }

  /** False: there is no room. */
  admit(socket: Socket): boolean {
    if (this.#sockets.has(socket)) return true;
    if (socket.destroyed) return false;
    if (!this.#options.hasRoom()) {
      this.#options.onNoRoom(socket);
      return false;
    }
    this.#sockets.add(socket);
    socket.once("close", () => this.#sockets.delete(socket));
    return true;
  }

  call(request: IncomingMessage, response: ServerResponse): void {
    this.guest.call(request, response, this);
  }

  enter(connection: GuestConnection): void {
    const { monitored } = this.#options;
    monitored.add(connection);
    connection.socket.once("close", () => monitored.delete(connection));
  }

  sent(bytes: number): void {
    this.#options.monitor.sent(bytes);
  }

  received(bytes: number): void {
    this.#options.monitor.received(bytes);
  }

  worked(connection: GuestConnection, bytes: number): void {
    this.#options.throttle.came(connection, bytes);
  }

  cut({ remote }: GuestConnection, kind: string, why: string): void {
    this.#options.onCut();
    this.#options.lines.warn(kind, { remote }, `cut a client: ${why}`);
  }

  /** Sends the clients elsewhere for good, and waits for the answers of the calls that were taken, as long as `mayAnswer`. */
  async drain(mayAnswer: () => boolean): Promise<void> {
    this.#isStopping = true;
    this.guest.goAway();
    const endMs = performance.now() + DRAIN_MS;
    while (this.guest.isAnswering === true && mayAnswer() && performance.now() < endMs)
      await delay(DRAIN_LOOK_MS);
  }

  /** Resolves when all that are connected now have closed. */
  async gone(): Promise<void> {
    const sockets = [...this.#sockets];
    await Promise.all(sockets.map((socket) => new Promise((resolve) => socket.once("close", resolve))));
  }

  terminate(): void {
    for (const socket of this.#sockets) socket.destroy();
  }
}
