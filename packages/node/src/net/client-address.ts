import type { IncomingMessage, Server, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { clearTimeout, delay, performance, setTimeout } from "@raftkv/base/timers";
import { Periodic } from "../scheduling/periodic.js";
import type { Timer } from "@raftkv/base/timers";
import type { Logger } from "../log-lines/logger.js";
import { RepeatedLines } from "../log-lines/repeated-lines.js";
import type { KeptBytes } from "../scheduling/kept-bytes.js";
import { openFilesMax, placesMax, withinFiles } from "../settings/limits/file-limit.js";
import type { HostPort } from "../settings/host-port.js";
import type { ClientAddressLimits } from "../settings/limits/limits.js";
import { ConnectionGate, remoteOf } from "./connection-gate.js";
import type { Entrance } from "./connection-gate.js";
import { ConnectionMonitor } from "./connection-monitor.js";
import type { MonitoredConnection } from "./connection-monitor.js";
import { Guests } from "./guests.js";
import { createHttpServer } from "./http-server.js";
import { listen } from "./listen.js";
import { combineHandlers } from "./protocol-handler.js";
import type { CombinedHandler, ProtocolConnection, ProtocolHandler } from "./protocol-handler.js";
import { Scheduler } from "../scheduling/scheduler.js";
import type { LiveCertificates } from "./tls/live-certificates.js";

/** A stopping node waits this long for clients to read their last replies. */
const GOODBYE_MS = 1_000;
/** A stopping node waits this long for the calls that it has accepted. */
const DRAIN_MS = 2_000;
const DRAIN_POLL_MS = 2;
const CHECK_MS = 250;
/** A node that holds too many unread replies overall refuses reads from clients with more unread than this. */
const UNREAD_BYTES_MIN = 256 * 1024;
/** A limit on connections below this is exact, since a reserve would not be small beside it. */
const RESERVE_FROM_CONNECTIONS = 8;

/** The native protocol's handler, which receives all WebSocket upgrades on the client address. */
export interface UpgradeHandler {
  /** The number of clients that have completed their handshake. */
  readonly connections: number;
  upgrade(request: IncomingMessage, socket: Socket, head: Buffer): void;
  /** Sends the pending replies and a close frame. Resolves when the clients have disconnected. */
  goAway(reason: string): Promise<unknown>;
  terminate(): void;
}

export interface ClientAddressOptions {
  readonly listen: HostPort;
  /** Null without TLS. */
  readonly certificates: LiveCertificates | null;
  readonly limits: ClientAddressLimits;
  readonly kept: KeptBytes;
  readonly commitMs?: () => number;
  readonly hasOverdueWork?: () => boolean;
  readonly sendsElsewhere?: () => boolean;
  readonly logRepeatMs: number;
  readonly logger: Logger;
  /** Serves the node's own endpoints, such as `/health`. */
  readonly onPage: (request: IncomingMessage, response: ServerResponse) => void;
  /** Called at each periodic check of the connections. */
  readonly onLook: (nowMs: number) => void;
}

/**
 * The listener for clients: the port, TLS and connection limits that all protocols share (C5, C7). `ProtocolHost`
 * documents the methods that protocols call.
 */
export class ClientAddress implements Entrance {
  readonly limits: ClientAddressLimits;
  readonly kept: KeptBytes;
  readonly lines: RepeatedLines;
  readonly scheduler: Scheduler;
  /** The connections that are checked periodically for silence and memory use. */
  readonly monitored = new Set<MonitoredConnection>();
  /** The connections that protocols have registered with `enter`, by socket. */
  readonly entered = new WeakMap<Socket, ProtocolConnection>();
  readonly gate: ConnectionGate;
  readonly guests: Guests;
  readonly placesMax: number;
  handler: CombinedHandler = combineHandlers([]);
  /** The number of connections that were closed for violating the protocol or a limit. */
  cutCount = 0;
  /** The number of connections and HTTP requests that were rejected. */
  refused = 0;
  readonly #options: ClientAddressOptions;
  readonly #monitor: ConnectionMonitor;
  /** The client sockets of all protocols except the native one. */
  readonly #nonNativeSockets = new Set<Socket>();
  /** The sockets whose clients offered HTTP/1.1 through ALPN. */
  readonly #offeredHttp1 = new WeakSet<Socket>();
  #native: UpgradeHandler | null = null;
  #kvHandler: ProtocolHandler = {};
  #http: Server | null = null;
  #checkTimer: Periodic | null = null;
  #isStopping = false;

  constructor(options: ClientAddressOptions) {
    const { certificates, logger } = options;
    const filesMax = openFilesMax();
    const limits = withinFiles(options.limits, filesMax);
    if (limits !== options.limits) {
      const { connections, httpRequests, waitingConnections } = limits;
      logger.warn(
        { connections, waitingConnections, httpRequests },
        `--max-connections is lowered to ${connections}: this process may not have more files open (ulimit -Hn)`,
      );
    }
    this.#options = options;
    this.limits = limits;
    this.placesMax = placesMax(limits, filesMax);
    this.kept = options.kept;
    this.scheduler = new Scheduler(
      { requests: limits.inflightRequests, bytes: limits.inflightBytes },
      options.commitMs,
      options.hasOverdueWork,
    );
    this.lines = new RepeatedLines(logger, options.logRepeatMs);
    this.guests = new Guests(limits.handshakeMs, (socket) => this.turnAway("too many clients", socket));
    this.gate = new ConnectionGate({
      who: "clients",
      handshakeMs: limits.handshakeMs,
      waitingMax: limits.waitingConnections,
      requestsMax: limits.httpRequests,
      unreadMs: limits.silenceMs,
      lines: this.lines,
      scheduler: this.scheduler,
      onTurnedAway: () => (this.refused += 1),
      onRequest: options.onPage,
      onUpgrade: (request, socket, head) => this.#native?.upgrade(request, socket, head),
      wantsCertificates: certificates?.areWanted ?? false,
    });
    const { allUnreadBytes: allUnreadBytesMax, partialBytes: partialBytesMax, silenceMs } = limits;
    this.#monitor = new ConnectionMonitor({ silenceMs, allUnreadBytesMax, partialBytesMax }, this.monitored);
  }

  get connections(): number {
    return this.#nonNativeSockets.size + (this.#native?.connections ?? 0);
  }

  /** The connections that have a place, within the limit or in its reserve. */
  get placed(): number {
    return this.connections - this.guests.size - this.guests.tolerated;
  }

  get hasCapacity(): boolean {
    return this.placed < this.limits.connections;
  }

  /** Whether a client that finds no capacity may stay as a guest. */
  get takesGuests(): boolean {
    return this.limits.connections >= RESERVE_FROM_CONNECTIONS;
  }

  get isCrowded(): boolean {
    return this.#monitor.isCrowded;
  }

  /**
   * Tells whether a client has left so many replies unread that its reads must be refused. That begins at half of
   * `unreadBytes`, the limit at which the client is disconnected.
   */
  isBehind(unsentBytes: number): boolean {
    return unsentBytes * 2 > this.limits.unreadBytes || (unsentBytes > UNREAD_BYTES_MIN && this.isCrowded);
  }

  get certificateExpiresAtMs(): number | null {
    return this.#options.certificates?.expiresAtMs ?? null;
  }

  /** @param kvHandler serves `/kv`. Unlike the other handlers, it gets its calls over HTTP/2 too. */
  async listen(
    native: UpgradeHandler,
    handlers: readonly ProtocolHandler[],
    kvHandler: ProtocolHandler = {},
  ): Promise<HostPort> {
    const { certificates, onLook } = this.#options;
    this.#native = native;
    this.#kvHandler = kvHandler;
    this.handler = combineHandlers([...handlers, kvHandler]);
    const chooseProtocol = this.handler.speaksHttp2 ? this.#chooseProtocol : null;
    this.#http = createHttpServer(this.limits.handshakeMs, certificates, chooseProtocol);
    this.gate.guard(this.#http, this);
    const bound = await listen(this.#http, this.#options.listen);
    this.#checkTimer = new Periodic(() => {
      const nowMs = performance.now();
      certificates?.look(nowMs);
      this.#monitor.look(nowMs, CHECK_MS);
      this.gate.look(nowMs);
      this.guests.look(nowMs);
      onLook(nowMs);
    }, CHECK_MS);
    return bound;
  }

  /** Returns false if a new client must be refused. On a full node, the client becomes a guest. */
  makeRoom(socket: Socket, sender: string): boolean {
    if (this.placed + this.guests.tolerated >= this.limits.connections) this.guests.displace();
    if (this.hasCapacity) return true;
    if (this.takesGuests) this.guests.add(socket, sender);
    return this.takesGuests;
  }

  admit(socket: Socket): boolean {
    if (this.#nonNativeSockets.has(socket)) return true;
    if (socket.destroyed) return false;
    if (!this.makeRoom(socket, socket.remoteAddress ?? "")) {
      this.turnAway("too many clients", socket);
      return false;
    }
    this.#nonNativeSockets.add(socket);
    socket.once("close", () => this.#nonNativeSockets.delete(socket));
    return true;
  }

  /**
   * Admits an HTTP/2 connection. A stopping node or a copy rejects new gRPC clients, but admits probes and proxies.
   * `mayWantPages` tells them apart: only probes and proxies offer HTTP/1.1 as well.
   */
  admitHttp2(socket: Socket): boolean {
    const takesGrpc = !this.#isStopping && this.#options.sendsElsewhere?.() !== true;
    return (takesGrpc || this.mayWantPages(socket)) && this.admit(socket);
  }

  turnAway(why: string, socket: Socket): void {
    this.refused += 1;
    this.lines.warn(`refused a client: ${why}`, { remote: remoteOf(socket) }, `refused a client: ${why}`);
  }

  mayWantPages(socket: Socket): boolean {
    return this.#offeredHttp1.has(socket);
  }

  serveHttp(request: IncomingMessage, response: ServerResponse): void {
    if (this.#kvHandler.isCall?.(request) === true) this.#kvHandler.call?.(request, response, this);
    else this.gate.serveHttp(request, response);
  }

  enter(connection: ProtocolConnection): void {
    this.monitored.add(connection);
    this.entered.set(connection.socket, connection);
    connection.socket.once("close", () => this.monitored.delete(connection));
  }

  sent(bytes: number): void {
    this.#monitor.sent(bytes);
  }

  received(bytes: number): void {
    this.#monitor.received(bytes);
  }

  worked(connection: ProtocolConnection, bytes: number): void {
    this.scheduler.received(connection, bytes);
  }

  cut({ remote }: ProtocolConnection, kind: string, why: string): void {
    this.cutCount += 1;
    this.lines.warn(kind, { remote }, `cut a client: ${why}`);
  }

  /** Asks the connected clients to move to other nodes. The port stays open, so that new clients get an explanation. */
  disconnect(): void {
    void this.#native?.goAway("the node does not serve");
    this.handler.goAway();
  }

  /**
   * Starts a graceful shutdown for clients of non-native protocols. These clients never retry a write, so they must be
   * asked to leave before the node starts rejecting writes (E4). The method then waits for the calls in progress, as
   * long as `mayAnswer` returns true.
   */
  async drain(mayAnswer: () => boolean): Promise<void> {
    this.#isStopping = true;
    this.handler.goAway();
    const endMs = performance.now() + DRAIN_MS;
    while (this.handler.isAnswering && mayAnswer() && performance.now() < endMs) await delay(DRAIN_POLL_MS);
  }

  /** Closes the port. A client whose connection is refused knows that its request had no effect. */
  stopListening(): void {
    this.#http?.close();
  }

  /** Sends the pending replies, closes all connections gracefully, and waits briefly for clients to disconnect. */
  async close(): Promise<void> {
    this.#checkTimer?.stop();
    this.stopListening();
    const nativeGone = this.#native?.goAway("the node stops");
    this.handler.goAway();
    const closings = [...this.#nonNativeSockets].map(
      (socket) => new Promise((resolve) => socket.once("close", resolve)),
    );
    let timer: Timer | undefined;
    const timeout = new Promise<void>((resolve) => (timer = setTimeout(resolve, GOODBYE_MS)));
    await Promise.race([Promise.all([nativeGone, ...closings]), timeout]);
    clearTimeout(timer);
    this.terminate();
    this.lines.close();
  }

  terminate(): void {
    this.#checkTimer?.stop();
    this.stopListening();
    this.#native?.terminate();
    for (const socket of this.#nonNativeSockets) socket.destroy();
    this.#http?.closeAllConnections();
    this.gate.close();
  }

  /**
   * Chooses among the ALPN protocols that a client offers. If both HTTP versions are offered, HTTP/2 is normally
   * chosen, as in etcd, because a gRPC proxy needs it. At the client limit, HTTP/1.1 is chosen instead. An endpoint request
   * over HTTP/1.1 does not count as a client, so health probes still work then.
   */
  readonly #chooseProtocol = (socket: Socket, offered: readonly string[]): string | undefined => {
    const hasHttp2 = offered.includes("h2");
    if (!offered.includes("http/1.1")) return hasHttp2 ? "h2" : undefined;
    this.#offeredHttp1.add(socket);
    return hasHttp2 && this.hasCapacity ? "h2" : "http/1.1";
  };
}
