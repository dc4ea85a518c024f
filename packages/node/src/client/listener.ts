import type { IncomingMessage, Server, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { WebSocketServer } from "ws";
import type { WebSocket } from "ws";
import { CLIENT_PATH, CLOSE_GOING_AWAY, encodeMembersNotice } from "@raftkv/protocol";
import type { LeaderHint, MemberAddress } from "@raftkv/protocol";
import {
  clearInterval,
  clearTimeout,
  performance,
  setImmediate,
  setInterval,
  setTimeout,
  type Timer,
} from "@raftkv/protocol/timers";
import { Door, remoteOf } from "../door/door.js";
import { GuestEntrance } from "../door/guest-entrance.js";
import type { Guest } from "../door/guest.js";
import { openFilesMax, withinFiles } from "../settings/file-limit.js";
import type { HostPort } from "../settings/host-port.js";
import { createHttpServer } from "../http/http-server.js";
import { MetricsListener } from "../http/metrics-listener.js";
import { listen } from "../door/listen.js";
import { refuseUpgrade } from "../door/refuse-upgrade.js";
import { RepeatedLines } from "../log-lines/repeated-lines.js";
import type { Logger } from "../log-lines/logger.js";
import type { ClientTraffic } from "../metrics/client-traffic.js";
import type { KeptBytes } from "../pace/kept-bytes.js";
import type { LiveCertificates } from "../tls/live-certificates.js";
import { ClientConnection } from "./connection.js";
import type { ConnectionHost } from "./connection.js";
import { RequestScheduler } from "./scheduling/request-scheduler.js";
import type { KeyValueService } from "./services/key-value-service.js";
import { SocketThrottle } from "./scheduling/socket-throttle.js";
import { ConnectionMonitor } from "./connection-monitor.js";
import type { MonitoredConnection } from "./connection-monitor.js";

/** How long clients have to take their last replies when the node stops. */
const GOODBYE_MS = 1_000;
/** How often all connections are looked at. */
const LOOK_MS = 250;

/** The limits on what clients may take of this node; each is a knob (C7). */
export interface ClientListenerLimits {
  readonly connections: number;
  readonly waitingConnections: number;
  readonly httpRequests: number;
  readonly handshakeMs: number;
  readonly silenceMs: number;
  readonly inflightRequests: number;
  readonly inflightBytes: number;
  readonly unreadBytes: number;
  readonly allUnreadBytes: number;
  readonly partialBytes: number;
}

export interface ClientListenerOptions {
  readonly listen: HostPort;
  /** Null: the metrics and the probes have no address of their own. */
  readonly listenMetrics: HostPort | null;
  readonly areMetricsOpen: boolean;
  /** Null: without TLS. */
  readonly certificates: LiveCertificates | null;
  readonly limits: ClientListenerLimits;
  readonly kept: KeptBytes;
  readonly logRepeatMs: number;
  readonly service: KeyValueService;
  readonly logger: Logger;
  readonly traffic: ClientTraffic;
  /** Plain HTTP on the same address. */
  readonly onRequest: (request: IncomingMessage, response: ServerResponse, guest?: Guest) => void;
}

/** The client address: the client protocol over WebSocket, and HTTP for people, probes and Prometheus. */
export class ClientListener {
  readonly #options: ClientListenerOptions;
  readonly #sockets: WebSocketServer;
  readonly #door: Door;
  readonly #lines: RepeatedLines;
  readonly #host: ConnectionHost;
  readonly #monitor: ConnectionMonitor;
  readonly #connections = new Set<ClientConnection>();
  readonly #greeted = new Set<ClientConnection>();
  /** The node's own connections and the guest's. */
  readonly #monitored = new Set<MonitoredConnection>();
  /** Null until it listens. */
  #http: Server | null = null;
  #entrance: GuestEntrance | null = null;
  #metrics: MetricsListener | null = null;
  #toFlush: ClientConnection[] = [];
  #flushScheduled = false;
  #looker: Timer | null = null;
  #cut = 0;
  #refused = 0;

  constructor(options: ClientListenerOptions) {
    const limits = withinFiles(options.limits, openFilesMax());
    this.#options = { ...options, limits };
    const { certificates, logger, logRepeatMs, onRequest, service } = options;
    if (limits !== options.limits) {
      const { connections, httpRequests, waitingConnections } = limits;
      logger.warn(
        { connections, waitingConnections, httpRequests },
        `--max-connections is lowered to ${connections}: this process may not have more files open (ulimit -Hn)`,
      );
    }
    this.#lines = new RepeatedLines(logger, logRepeatMs);
    this.#door = new Door({
      who: "clients",
      handshakeMs: limits.handshakeMs,
      waitingMax: limits.waitingConnections,
      requestsMax: limits.httpRequests,
      unreadMs: limits.silenceMs,
      lines: this.#lines,
      onTurnedAway: () => (this.#refused += 1),
      onRequest: (request, response) => onRequest(request, response, this.guest),
      onUpgrade: (request, socket, head) => this.#upgrade(request, socket, head),
      wantsCertificates: certificates?.areWanted ?? false,
    });
    this.#monitor = new ConnectionMonitor(
      {
        silenceMs: limits.silenceMs,
        allUnreadBytesMax: limits.allUnreadBytes,
        partialBytesMax: limits.partialBytes,
      },
      this.#monitored,
    );
    this.#host = this.#hostOf(service);
    this.#sockets = new WebSocketServer({
      noServer: true,
      perMessageDeflate: false,
      autoPong: false,
      maxPayload: service.limits.frameBytes,
    });
  }

  get connections(): number {
    return this.#greeted.size + (this.#entrance?.connections ?? 0);
  }

  get guest(): Guest | undefined {
    return this.#entrance?.guest;
  }

  /** It divides the node among all clients, whatever their protocol. */
  get scheduler(): RequestScheduler {
    return this.#host.scheduler;
  }

  get isCrowded(): boolean {
    return this.#monitor.isCrowded;
  }

  get keptBytes(): number {
    return this.#options.kept.bytes;
  }

  get waiting(): number {
    return this.#door.waiting;
  }

  /** Connections of clients that were cut for what they did. */
  get cut(): number {
    return this.#cut;
  }

  /** Connections that were not let in, and HTTP requests that were not answered. */
  get refused(): number {
    return this.#refused;
  }

  /** Of the certificate that clients are shown, in milliseconds since 1970; null: there is none. */
  get certificateExpiresAtMs(): number | null {
    return this.#options.certificates?.expiresAtMs ?? null;
  }

  /** Lets another protocol be spoken on this address. To be called before `listen`. */
  lend(guest: Guest): void {
    this.#entrance = new GuestEntrance(guest, {
      monitor: this.#monitor,
      monitored: this.#monitored,
      kept: this.#options.kept,
      throttle: this.#host.socketThrottle,
      lines: this.#lines,
      hasRoom: () => this.connections < this.#options.limits.connections,
      onNoRoom: (socket) => this.#turnAway("too many clients", remoteOf(socket)),
      onPage: (request, response) => this.#door.page(request, response),
      onCut: () => (this.#cut += 1),
    });
  }

  /** Returns the address that it is bound to. */
  async listen(): Promise<HostPort> {
    const { certificates, limits, listenMetrics, onRequest } = this.#options;
    const chooseProtocol = this.#entrance?.chooseProtocol.bind(this.#entrance) ?? null;
    this.#http = createHttpServer(limits.handshakeMs, certificates, chooseProtocol);
    this.#door.guard(this.#http, this.#entrance);
    const bound = await listen(this.#http, this.#options.listen);
    this.#looker = setInterval(() => {
      const nowMs = performance.now();
      this.#options.certificates?.look(nowMs);
      this.#monitor.look(nowMs, LOOK_MS);
      this.#door.look(nowMs);
      this.#metrics?.look(nowMs);
    }, LOOK_MS);
    if (listenMetrics !== null) {
      this.#metrics = new MetricsListener(limits, {
        areMetricsOpen: this.#options.areMetricsOpen,
        lines: this.#lines,
        onTurnedAway: () => (this.#refused += 1),
        onRequest: (request, response) => onRequest(request, response, this.guest),
      });
      await this.#metrics.listen(listenMetrics);
    }
    return bound;
  }

  tellLeader(leader: LeaderHint | null): void {
    for (const connection of this.#connections) connection.tellLeader(leader);
  }

  /** Cuts every client without a word. */
  terminate(): void {
    if (this.#looker !== null) clearInterval(this.#looker);
    this.#http?.close();
    for (const socket of this.#sockets.clients) socket.terminate();
    this.#entrance?.terminate();
    this.#http?.closeAllConnections();
    this.#door.close();
    this.#metrics?.close();
  }

  tellMembers(members: readonly MemberAddress[]): void {
    const notice = encodeMembersNotice(members);
    for (const connection of this.#connections) connection.tellMembers(notice);
  }

  /** Sends the connected clients elsewhere; a client that connects later is still told why. */
  disconnect(): void {
    this.flush();
    this.guest?.goAway();
    for (const socket of this.#sockets.clients) socket.close(CLOSE_GOING_AWAY, "the node does not serve");
  }

  /** Begins a planned stop for the guest's clients, who never send a write twice: they are sent away before any is refused (E4). */
  async drainGuest(mayAnswer: () => boolean): Promise<void> {
    await this.#entrance?.drain(mayAnswer);
  }

  /** A client that comes from now on cannot connect, and so knows that nothing was done. */
  stopListening(): void {
    this.#http?.close();
  }

  /** Sends what is answered, says goodbye, and waits a moment for those who listen. */
  async close(): Promise<void> {
    if (this.#looker !== null) clearInterval(this.#looker);
    this.flush();
    this.#http?.close();
    const clients = [...this.#sockets.clients];
    for (const socket of clients) {
      // One whose turn has not come would not hear the answer.
      socket.resume();
      socket.close(CLOSE_GOING_AWAY, "the node stops");
    }
    this.guest?.goAway();
    const gone = Promise.all([
      this.#entrance?.gone(),
      ...clients.map((socket) => new Promise((resolve) => socket.once("close", resolve))),
    ]);
    let timer: Timer | undefined;
    await Promise.race([gone, new Promise<void>((resolve) => (timer = setTimeout(resolve, GOODBYE_MS)))]);
    clearTimeout(timer);
    for (const socket of this.#sockets.clients) socket.terminate();
    this.#entrance?.terminate();
    this.#http?.closeAllConnections();
    this.#door.close();
    this.#metrics?.close();
    this.#lines.close();
  }

  #hostOf(service: KeyValueService): ConnectionHost {
    const { kept, limits, traffic } = this.#options;
    return {
      kept,
      service,
      traffic,
      scheduler: new RequestScheduler({ requests: limits.inflightRequests, bytes: limits.inflightBytes }),
      socketThrottle: new SocketThrottle(),
      lines: this.#lines,
      handshakeMs: limits.handshakeMs,
      unreadBytesMax: limits.unreadBytes,
      isCrowded: () => this.#monitor.isCrowded,
      onGreeted: (connection) => this.#admit(connection),
      onReplies: (connection) => {
        this.#toFlush.push(connection);
        if (this.#flushScheduled) return;
        this.#flushScheduled = true;
        setImmediate(() => this.flush());
      },
      onSent: (bytes) => this.#monitor.sent(bytes),
      onReceived: (bytes) => this.#monitor.received(bytes),
      onCut: () => (this.#cut += 1),
    };
  }

  #upgrade(request: IncomingMessage, socket: Socket, head: Buffer): void {
    const remote = remoteOf(socket);
    if (request.url !== CLIENT_PATH) {
      this.#turnAway("nothing is upgraded but the client protocol", remote);
      refuseUpgrade(socket, "HTTP/1.1 404 Not Found\r\nconnection: close\r\n\r\n");
    } else if (this.connections >= this.#options.limits.connections) {
      this.#turnAway("too many clients", remote);
      refuseUpgrade(
        socket,
        "HTTP/1.1 503 Too Many Connections\r\nconnection: close\r\nretry-after: 1\r\n\r\n",
      );
    } else {
      this.#sockets.handleUpgrade(request, socket, head, (webSocket) => {
        this.#connected(webSocket, socket, remote);
      });
    }
  }

  #turnAway(why: string, remote: string): void {
    this.#refused += 1;
    this.#lines.warn(`refused a client: ${why}`, { remote }, `refused a client: ${why}`);
  }

  #connected(webSocket: WebSocket, socket: Socket, remote: string): void {
    const connection = new ClientConnection(webSocket, socket, remote, this.#host);
    this.#connections.add(connection);
    this.#monitored.add(connection);
    webSocket.on("close", () => {
      this.#connections.delete(connection);
      this.#monitored.delete(connection);
      this.#greeted.delete(connection);
    });
  }

  /** The limit is checked again, since other connections may have said hello since the upgrade. */
  #admit(connection: ClientConnection): boolean {
    if (this.connections >= this.#options.limits.connections) return false;
    this.#greeted.add(connection);
    this.#door.admitted(connection.socket);
    return true;
  }

  /** Sends what is answered, and does not wait for the end of the turn: other things may come before that. */
  flush(): void {
    this.#flushScheduled = false;
    const connections = this.#toFlush;
    this.#toFlush = [];
    for (const connection of connections) connection.turnEnded();
  }
}
