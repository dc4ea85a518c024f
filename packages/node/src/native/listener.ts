import type { IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import { WebSocketServer } from "ws";
import type { WebSocket } from "ws";
import { CLIENT_PATH, CLOSE_GOING_AWAY, encodeMembersNotice } from "@raftkv/protocol";
import type { LeaderHint, MemberAddress } from "@raftkv/protocol";
import { setImmediate } from "@raftkv/protocol/timers";
import type { ClientTraffic } from "../metrics/client-traffic.js";
import type { ClientAddress, UpgradeHandler } from "../net/client-address.js";
import { remoteOf } from "../net/connection-gate.js";
import { refuseUpgrade } from "../net/refuse-upgrade.js";
import type { RequestScheduler } from "../service/scheduling/request-scheduler.js";
import { ClientConnection } from "./connection.js";
import type { ConnectionHost } from "./connection.js";
import type { NativeDispatcher } from "./dispatcher.js";

export interface NativeListenerOptions {
  readonly address: ClientAddress;
  readonly dispatcher: NativeDispatcher;
  readonly scheduler: RequestScheduler;
  readonly traffic: ClientTraffic;
}

/** Accepts the native protocol's WebSocket connections, and sends their replies once per event-loop turn. */
export class NativeListener implements UpgradeHandler {
  readonly #address: ClientAddress;
  readonly #sockets: WebSocketServer;
  readonly #host: ConnectionHost;
  readonly #greeted = new Set<ClientConnection>();
  #toFlush: ClientConnection[] = [];
  #flushScheduled = false;

  constructor(options: NativeListenerOptions) {
    this.#address = options.address;
    this.#host = {
      ...options,
      onGreeted: (connection) => this.#admit(connection),
      onReplies: (connection) => {
        this.#toFlush.push(connection);
        if (this.#flushScheduled) return;
        this.#flushScheduled = true;
        setImmediate(() => this.flush());
      },
    };
    this.#sockets = new WebSocketServer({
      noServer: true,
      perMessageDeflate: false,
      autoPong: false,
      maxPayload: options.dispatcher.limits.frameBytes,
    });
  }

  get connections(): number {
    return this.#greeted.size;
  }

  upgrade(request: IncomingMessage, socket: Socket, head: Buffer): void {
    if (request.url !== CLIENT_PATH) {
      this.#address.turnAway("the upgrade is not for the client protocol", socket);
      refuseUpgrade(socket, "HTTP/1.1 404 Not Found\r\nconnection: close\r\n\r\n");
    } else if (this.#address.hasRoom) {
      const remote = remoteOf(socket);
      this.#sockets.handleUpgrade(request, socket, head, (ws) => this.#connected(ws, socket, remote));
    } else {
      this.#address.turnAway("too many clients", socket);
      refuseUpgrade(
        socket,
        "HTTP/1.1 503 Too Many Connections\r\nconnection: close\r\nretry-after: 1\r\n\r\n",
      );
    }
  }

  tellLeader(leader: LeaderHint | null): void {
    for (const connection of this.#greeted) connection.tellLeader(leader);
  }

  tellMembers(members: readonly MemberAddress[]): void {
    const notice = encodeMembersNotice(members);
    for (const connection of this.#greeted) connection.tellMembers(notice);
  }

  flush(): void {
    this.#flushScheduled = false;
    const connections = this.#toFlush;
    this.#toFlush = [];
    for (const connection of connections) connection.turnEnded();
  }

  goAway(reason: string): Promise<unknown> {
    this.flush();
    const closed = [...this.#sockets.clients].map((socket) => {
      // A paused socket would never read the client's close frame.
      socket.resume();
      socket.close(CLOSE_GOING_AWAY, reason);
      return new Promise((resolve) => socket.once("close", resolve));
    });
    return Promise.all(closed);
  }

  terminate(): void {
    for (const socket of this.#sockets.clients) socket.terminate();
  }

  #connected(webSocket: WebSocket, socket: Socket, remote: string): void {
    const connection = new ClientConnection(webSocket, socket, remote, this.#host);
    this.#address.monitored.add(connection);
    webSocket.on("close", () => {
      this.#address.monitored.delete(connection);
      this.#greeted.delete(connection);
    });
  }

  /** The limit is checked again, since other clients may have completed their handshake since the upgrade. */
  #admit(connection: ClientConnection): boolean {
    if (!this.#address.hasRoom) return false;
    this.#greeted.add(connection);
    this.#address.gate.admitted(connection.socket);
    return true;
  }
}
