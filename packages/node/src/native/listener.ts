import type { IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import { WebSocketServer } from "ws";
import {
  AS_MEMBER_HEADER,
  CERTIFICATE_REFUSED,
  CLIENT_PATH,
  CLOSE_GOING_AWAY,
  RELAY_HEADER,
  encodeMembersNotice,
} from "@raftkv/protocol";
import { PEER_PATH } from "@raftkv/protocol/peer";
import type { LeaderHint, MemberAddress } from "@raftkv/protocol";
import type { ClientOrigin } from "@raftkv/protocol/peer";
import { setImmediate } from "@raftkv/base/timers";
import type { ClientTraffic } from "../metrics/client-traffic.js";
import type { ClientAddress, UpgradeHandler } from "../net/client-address.js";
import { TOO_MANY_CONNECTIONS } from "../net/connection-gate.js";
import { refuseUpgrade, refuseWithStatus } from "../net/refuse-upgrade.js";
import { ClientConnection } from "./connection.js";
import type { ConnectionHost } from "./connection.js";
import type { NativeDispatcher } from "./dispatcher.js";
import type { RelayedEndpoints } from "./relayed-endpoints.js";
import type { Relays } from "./relays.js";

const DIALLED_BY_MEMBER =
  "a member dialled this node's client address instead of its peer address; " +
  "correct the address with `raftkv member update NAME --peer HOST:PORT`, or in --initial-cluster if the cluster is new";

/** An upgrade with this header asks for an endpoint such as `/health` of the named member. */
const MEMBER_HEADER = "x-raftkv-member";

export interface NativeListenerOptions {
  readonly address: ClientAddress;
  readonly dispatcher: NativeDispatcher;
  readonly holders: ConnectionHost["holders"];
  readonly ledger: ConnectionHost["ledger"];
  readonly endpoints: RelayedEndpoints;
  readonly relays: Relays;
  readonly scheduler: ConnectionHost["scheduler"];
  readonly traffic: ClientTraffic;
}

/** Accepts the native protocol's WebSocket connections, and sends their replies once per event-loop turn. */
export class NativeListener implements UpgradeHandler {
  readonly #address: ClientAddress;
  readonly #endpoints: RelayedEndpoints;
  readonly #relays: Relays;
  readonly #webSocketServer: WebSocketServer;
  readonly #host: ConnectionHost;
  /** The connections whose hello was accepted. */
  readonly #acceptedConnections = new Set<ClientConnection>();
  #toFlush: ClientConnection[] = [];
  #flushScheduled = false;

  constructor(options: NativeListenerOptions) {
    this.#address = options.address;
    this.#endpoints = options.endpoints;
    this.#relays = options.relays;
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
    this.#webSocketServer = new WebSocketServer({
      noServer: true,
      perMessageDeflate: false,
      autoPong: false,
      maxPayload: options.dispatcher.limits.frameBytes,
    });
  }

  get connections(): number {
    return this.#acceptedConnections.size;
  }

  /**
   * Routes an upgrade. One that names a member asks for that member's endpoint, and one with `RELAY_HEADER` asks for the
   * leader. Either is relayed, unless this node is the one asked for. Any other is accepted here.
   */
  upgrade(request: IncomingMessage, socket: Socket, head: Buffer): void {
    if (request.url !== CLIENT_PATH) {
      const why =
        request.url === PEER_PATH ? DIALLED_BY_MEMBER : "the upgrade is not for the client protocol";
      this.#address.turnAway(why, socket);
      refuseWithStatus(socket, "404 Not Found");
      return;
    }
    if (!this.#hasCapacityFor(socket)) return;
    const claimsMember = request.headers[AS_MEMBER_HEADER] !== undefined;
    const origin = this.#host.dispatcher.authority.originOf(socket, { claimsMember });
    const member = request.headers[MEMBER_HEADER]?.toString();
    if (member !== undefined) {
      const isRelayed = this.#relays.takePage(member, socket, origin);
      if (!isRelayed) this.#endpoints.serve(socket, origin);
      return;
    }
    const asksForLeader = request.headers[RELAY_HEADER] !== undefined;
    const isRelayed = asksForLeader && this.#relays.take(request, socket, head, origin);
    if (!isRelayed) this.#accept(request, socket, head, origin);
  }

  /** Accepts a client whose connection another member relays to this node's peer address (C13). */
  relayed(request: IncomingMessage, socket: Socket, head: Buffer, origin: ClientOrigin): void {
    // The relaying member may admit clients without a certificate, and must not become a way around this node's check.
    if (this.#address.gate.wantsCertificates && !origin.isCertified) {
      this.#address.turnAway("a relayed client has shown no certificate", socket);
      refuseWithStatus(socket, `403 ${CERTIFICATE_REFUSED}none was shown`);
    } else if (this.#hasCapacityFor(socket)) {
      this.#address.gate.adopt(socket);
      // A relayed upgrade without a WebSocket key asks for an endpoint.
      if (request.headers["sec-websocket-key"] === "") this.#endpoints.serve(socket, origin);
      else this.#accept(request, socket, head, origin);
    }
  }

  reportLeader(leader: LeaderHint | null): void {
    this.#relays.leaderChanged();
    for (const connection of this.#acceptedConnections) connection.reportLeader(leader);
  }

  reportMembers(members: readonly MemberAddress[]): void {
    const notice = encodeMembersNotice(members);
    for (const connection of this.#acceptedConnections) connection.reportMembers(notice);
  }

  flush(): void {
    this.#flushScheduled = false;
    const connections = this.#toFlush;
    this.#toFlush = [];
    for (const connection of connections) connection.turnEnded();
  }

  goAway(reason: string): Promise<unknown> {
    this.flush();
    this.#relays.close();
    const closings = [...this.#webSocketServer.clients].map((socket) => {
      // A paused socket would never read the client's close frame.
      socket.resume();
      socket.close(CLOSE_GOING_AWAY, reason);
      return new Promise((resolve) => socket.once("close", resolve));
    });
    return Promise.all(closings);
  }

  terminate(): void {
    for (const socket of this.#webSocketServer.clients) socket.terminate();
  }

  /** Refuses the upgrade and returns false if the node has too many clients. */
  #hasCapacityFor(socket: Socket): boolean {
    if (this.#address.hasCapacity || this.#address.takesGuests) return true;
    this.#address.turnAway("too many clients", socket);
    refuseUpgrade(socket, TOO_MANY_CONNECTIONS);
    return false;
  }

  #accept(request: IncomingMessage, socket: Socket, head: Buffer, origin: ClientOrigin): void {
    this.#webSocketServer.handleUpgrade(request, socket, head, (webSocket) => {
      const connection = new ClientConnection(webSocket, socket, origin, this.#host);
      this.#address.monitored.add(connection);
      webSocket.on("close", () => {
        this.#address.monitored.delete(connection);
        this.#acceptedConnections.delete(connection);
      });
    });
  }

  /** The limit is checked again, since other clients may have completed their handshake since the upgrade. */
  #admit(connection: ClientConnection): boolean {
    if (!this.#address.makeRoom(connection.socket, connection.label)) return false;
    this.#acceptedConnections.add(connection);
    this.#address.gate.admitted(connection.socket);
    return true;
  }
}
