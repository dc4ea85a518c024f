import type { IncomingMessage, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import type { ConnectionMonitor, MonitoredConnection } from "../client/connection-monitor.js";
import type { SocketThrottle } from "../client/scheduling/socket-throttle.js";
import type { RepeatedLines } from "../log-lines/repeated-lines.js";
import type { Guest, GuestConnection, GuestHost } from "./guest.js";

export interface GuestEntranceOptions {
  readonly monitor: ConnectionMonitor;
  /** The set that the monitor watches. */
  readonly monitored: Set<MonitoredConnection>;
  readonly throttle: SocketThrottle;
  readonly lines: RepeatedLines;
  /** Whether one more client may come in. A refusal is logged and counted. */
  readonly admits: (socket: Socket) => boolean;
  readonly onCut: () => void;
}

/** Lets a guest's clients in as far as there is room, and keeps account of them. */
export class GuestEntrance implements GuestHost {
  readonly guest: Guest;
  readonly #options: GuestEntranceOptions;
  readonly #sockets = new Set<Socket>();

  constructor(guest: Guest, options: GuestEntranceOptions) {
    this.guest = guest;
    this.#options = options;
  }

  get connections(): number {
    return this.#sockets.size;
  }

  get isCrowded(): boolean {
    return this.#options.monitor.isCrowded;
  }

  /** False: there is no room. */
  admit(socket: Socket): boolean {
    if (this.#sockets.has(socket)) return true;
    if (socket.destroyed || !this.#options.admits(socket)) return false;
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

  /** Resolves when all that are connected now have closed. */
  async gone(): Promise<void> {
    const sockets = [...this.#sockets];
    await Promise.all(sockets.map((socket) => new Promise((resolve) => socket.once("close", resolve))));
  }

  terminate(): void {
    for (const socket of this.#sockets) socket.destroy();
  }
}
