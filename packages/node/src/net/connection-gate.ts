import type { IncomingMessage, Server, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import type { Duplex } from "node:stream";
import { Server as TlsServer } from "node:tls";
import { CERTIFICATE_REFUSED, LinkProgress, WORDING } from "@raftkv/protocol";
import { clearTimeout, performance, setTimeout } from "@raftkv/base/timers";
import { drainAfterReply } from "./drain-upload.js";
import type { Scheduler } from "../scheduling/scheduler.js";
import type { CombinedHandler, ProtocolHost } from "./protocol-handler.js";
import { divertHttp2 } from "./preface.js";
import { hasBody, refuseUpgrade } from "./refuse-upgrade.js";
import type { RepeatedLines } from "../log-lines/repeated-lines.js";
import { certificateFault, handshakeFailure, wraps, isTlsHandshake } from "./tls/who-connects.js";

/** Each layer listens once for a socket's "close", and Node.js would take more than ten for a leak. */
const SOCKET_LISTENERS_MAX = 20;

export interface ConnectionGateOptions {
  readonly who: "clients" | "members";
  /** The time allowed from connecting until the HTTP headers or the hello are complete. */
  readonly handshakeMs: number;
  /** The limit on connections that are still in their handshake or are idle between HTTP requests. */
  readonly waitingMax: number;
  readonly requestsMax: number;
  /** How long a response may stay unread, or a refused upload go on, before its connection is closed. */
  readonly unreadMs: number;
  /** Gives each request for an endpoint its turn. The peer address has no endpoints, and needs none. */
  readonly scheduler?: Scheduler | undefined;
  readonly lines: Pick<RepeatedLines, "warn">;
  /** Called when a connection or request is rejected or evicted. */
  readonly onTurnedAway: () => void;
  readonly onRequest: (request: IncomingMessage, response: ServerResponse) => void;
  readonly onUpgrade: (request: IncomingMessage, socket: Socket, head: Buffer) => void;
  /** Whether every connection must present a certificate signed by the CA. */
  readonly wantsCertificates: boolean;
}

/** Admits the clients of non-native protocols. Both methods return false if the client limit is reached. */
export interface Entrance extends ProtocolHost {
  readonly handler: CombinedHandler;
  admit(socket: Socket): boolean;
  admitHttp2(socket: Socket): boolean;
}

/** A connection with HTTP requests in progress. `sinceMs` is when its responses last made progress. */
interface HttpActivity {
  requests: number;
  readonly progress: LinkProgress;
  sinceMs: number;
}

const TIMED_OUT = "ERR_HTTP_REQUEST_TIMEOUT";

const TOO_LONG = "HPE_HEADER_OVERFLOW";
const TOO_LONG_BODY = `{"code":"TOO_LARGE","error":"the URL and the headers exceed Node.js's --max-http-header-size, 16 KiB by default"}\n`;
const HEAD_ERRORS: Readonly<Record<string, string>> = {
  [TIMED_OUT]: "408 Request Timeout",
  [TOO_LONG]: "431 Request Header Fields Too Large",
};

export const TOO_MANY_CONNECTIONS = `HTTP/1.1 503 ${WORDING.tooManyConnections}\r\nconnection: close\r\nretry-after: 1\r\n\r\n`;

/** An empty SETTINGS frame and a GOAWAY with last stream 0, which lets the client retry everything (RFC 9113, 6.8). */
const GOAWAY_RETRY_ALL = Buffer.from("0000000400000000000000080700000000000000000000000000", "hex");

/** The limit on pipelined requests per connection. Most clients do not pipeline at all. */
const PIPELINED_MAX = 16;

/** Node.js ignores the headers after this many, so a web page could hide its browser's `Origin` behind them (C16). */
const HEADERS_MAX = 1_000;

const CERTIFICATE_FLAGS = { clients: "--cert-file", members: "--peer-cert-file" } as const;

/**
 * Limits HTTP requests and connections that have not finished their handshake (C7). When too many connections are
 * waiting, the oldest is evicted. A genuine client finishes its handshake quickly, so it is rarely the oldest.
 *
 * The gate also routes HTTP requests. A *call* belongs to a protocol, such as etcd's JSON gateway, and its connection
 * counts as a client. Any other request asks for one of the node's own endpoints, such as `/health`.
 */
export class ConnectionGate {
  readonly #options: ConnectionGateOptions;
  /** The connections that have not finished their handshake or are idle between HTTP requests, oldest first. */
  readonly #waiting = new Set<Duplex>();
  /** Sockets that cannot take an HTTP/1.1 response, because they are still in the TLS handshake or were upgraded. */
  readonly #withoutHttp = new WeakSet<Duplex>();
  readonly #pageActivity = new Map<Socket, HttpActivity>();
  /** The number of unanswered requests on each connection, including requests that are being rejected. */
  readonly #unansweredCounts = new WeakMap<Socket, number>();
  /** Each connection's latest HTTP/1.1 request that was passed to a protocol, such as a JSON gateway call. */
  readonly #latestCalls = new WeakMap<Duplex, IncomingMessage>();
  #entrance: Entrance | null = null;
  #pageRequests = 0;

  constructor(options: ConnectionGateOptions) {
    this.#options = options;
  }

  /** Attaches the gate to a server. Call this before the server listens, and add no other request listeners. */
  guard(server: Server, entrance: Entrance | null = null): void {
    const { handshakeMs } = this.#options;
    this.#entrance = entrance;
    if (entrance?.handler.speaksHttp2 === true) {
      divertHttp2(server, {
        withinMs: handshakeMs,
        onHttp2: (socket, head) => this.#http2(entrance, socket, head),
        onLate: (socket) => this.#clientError(Object.assign(new Error("late"), { code: TIMED_OUT }), socket),
      });
    }
    server.headersTimeout = handshakeMs;
    server.requestTimeout = handshakeMs;
    const isSecure = server instanceof TlsServer;
    server.on("connection", (socket: Socket) => {
      if (isSecure) this.#withoutHttp.add(socket);
      this.#addAndEvictOldest(socket);
    });
    server.on("secureConnection", (socket: Socket) => this.#secured(socket));
    server.on("clientError", (error: NodeJS.ErrnoException, socket: Duplex) =>
      this.#clientError(error, socket),
    );
    server.on("request", (request, response) => this.#request(request, response));
    server.on("upgrade", (request, socket, head) => this.#upgrade(request, socket as Socket, head));
  }

  get waiting(): number {
    return this.#waiting.size;
  }

  get wantsCertificates(): boolean {
    return this.#options.wantsCertificates;
  }

  /** Counts an upgraded connection from another address as waiting for its hello. */
  adopt(socket: Socket): void {
    this.#withoutHttp.add(socket);
    this.#addAndEvictOldest(socket);
  }

  /** Marks a connection's handshake as finished, so that it can no longer be evicted. */
  admitted(socket: Duplex): void {
    this.#waiting.delete(socket);
  }

  #request(request: IncomingMessage, response: ServerResponse): void {
    const { socket } = request;
    if (!this.#admitPipelined(socket, response)) return;
    if (hasBody(request, socket)) drainAfterReply(request, response, this.#options.unreadMs);
    const refusal = this.#certificateRefusal(socket);
    if (refusal !== null) {
      response.writeHead(403, refusal, { "content-type": "text/plain", connection: "close" });
      response.end(`${refusal}\n`);
      return;
    }
    // `rawHeaders` has two elements for each header: its name and its value.
    if (request.rawHeaders.length >= 2 * HEADERS_MAX) response.writeHead(431).end();
    else if (this.#entrance?.handler.isCall(request) === true) this.#call(this.#entrance, request, response);
    else this.serveHttp(request, response);
  }

  /** Serves a request for one of the node's endpoints, over either HTTP version, within the limit and in its turn. */
  serveHttp(request: IncomingMessage, response: ServerResponse): void {
    const { socket } = request;
    const { lines, onRequest, onTurnedAway, requestsMax, scheduler } = this.#options;
    // Liveness probes are exempt from the limit, because failed probes would get a busy node restarted. Answering a
    // probe costs no more than rejecting it.
    const isHealth = request.url === "/health" || request.url === "/livez";
    if (this.#pageRequests >= requestsMax && !isHealth) {
      const why = WORDING.tooManyRequests;
      onTurnedAway();
      lines.warn(
        why,
        { remote: remoteOf(socket), requests: this.#pageRequests },
        `refused a request: ${why}`,
      );
      response.writeHead(503, { "content-type": "text/plain", connection: "close", "retry-after": "1" });
      response.end(`${why} are in progress\n`);
      return;
    }
    this.#pageRequests += 1;
    this.#waiting.delete(socket);
    const activity = this.#pageActivity.get(socket);
    if (activity === undefined) {
      this.#pageActivity.set(socket, {
        requests: 1,
        progress: new LinkProgress(),
        sinceMs: performance.now(),
      });
    } else activity.requests += 1;
    response.once("close", () => this.#pageAnswered(socket));
    if (isHealth || scheduler === undefined) onRequest(request, response);
    else scheduler.serveHttp(() => response.destroyed || onRequest(request, response));
  }

  #call(entrance: Entrance, request: IncomingMessage, response: ServerResponse): void {
    const { socket } = request;
    if (!entrance.admit(socket)) {
      response.writeHead(503, WORDING.tooManyConnections, { connection: "close", "retry-after": "1" });
      response.end();
      return;
    }
    this.admitted(socket);
    this.#latestCalls.set(socket, request);
    entrance.handler.call(request, response, entrance);
  }

  #http2(entrance: Entrance, socket: Socket, head: Buffer): void {
    this.#withoutHttp.add(socket);
    const refusal = this.#certificateRefusal(socket);
    if (refusal !== null) {
      // The protocol still gets the connection, to report the refusal, but only for a limited time.
      const timer = setTimeout(() => socket.destroy(), this.#options.handshakeMs);
      socket.once("close", () => clearTimeout(timer));
    } else if (entrance.admitHttp2(socket)) this.admitted(socket);
    else {
      // The client limit was reached after the TLS handshake had chosen HTTP/2. If the client also offered HTTP/1.1,
      // ask it to reconnect. A full node chooses HTTP/1.1 in the next handshake, and can then still serve endpoints.
      if (entrance.mayWantPages(socket)) refuseUpgrade(socket, GOAWAY_RETRY_ALL);
      // For a gRPC client, just close the connection, so that it tries another node. After an error response it would
      // keep using this node.
      else socket.destroy();
      return;
    }
    entrance.handler.connect(socket, head, entrance, refusal);
  }

  /**
   * Enforces the pipelining limit, and returns false if it closed the connection. One socket read can contain two
   * thousand requests, and Node.js emits them all before it runs anything else (C5).
   */
  #admitPipelined(socket: Socket, response: ServerResponse): boolean {
    const unanswered = this.#unansweredCounts.get(socket) ?? 0;
    if (unanswered === PIPELINED_MAX) {
      const { lines, onTurnedAway } = this.#options;
      const why = "it pipelined too many HTTP requests";
      onTurnedAway();
      lines.warn(why, { remote: remoteOf(socket) }, `cut a connection: ${why}`);
      socket.destroy();
      return false;
    }
    this.#unansweredCounts.set(socket, unanswered + 1);
    response.once("close", () =>
      this.#unansweredCounts.set(socket, (this.#unansweredCounts.get(socket) ?? 1) - 1),
    );
    return true;
  }

  #upgrade(request: IncomingMessage, socket: Socket, head: Buffer): void {
    if (request.socket.destroyed) {
      // `socket` may be a wrapper stream, which would re-emit the real socket's error with no listener attached.
      socket.destroy();
      return;
    }
    this.#withoutHttp.add(socket);
    if (hasBody(request, socket)) {
      const why = "an upgrade request has a body";
      this.#options.onTurnedAway();
      this.#options.lines.warn(why, { remote: remoteOf(request.socket) }, `refused a connection: ${why}`);
      refuseUpgrade(socket, "HTTP/1.1 400 Upgrade With A Body\r\nconnection: close\r\n\r\n");
      return;
    }
    const refusal = this.#certificateRefusal(socket) ?? this.#browserRefusal(request);
    if (refusal === null) this.#options.onUpgrade(request, socket, head);
    else refuseUpgrade(socket, `HTTP/1.1 403 ${refusal}\r\nconnection: close\r\n\r\n`);
  }

  /** Rejects upgrades from browsers. Otherwise any web page could use its visitor's network access and certificate. */
  #browserRefusal({ headers, socket }: IncomingMessage): string | null {
    if (headers.origin === undefined) return null;
    const { lines, onTurnedAway } = this.#options;
    const why = "web pages are not served";
    onTurnedAway();
    lines.warn(why, { remote: remoteOf(socket), origin: headers.origin }, `refused a connection: ${why}`);
    return "Web Pages Are Not Served";
  }

  #certificateRefusal(socket: Socket): string | null {
    const { lines, onTurnedAway, wantsCertificates, who } = this.#options;
    const fault = wantsCertificates ? certificateFault(socket, who) : null;
    if (fault === null) return null;
    const kind = `${who} must show a certificate of the CA`;
    onTurnedAway();
    lines.warn(kind, { remote: remoteOf(socket), fault }, `refused a connection: ${kind}: ${fault}`);
    return `${CERTIFICATE_REFUSED}${fault}`;
  }

  close(): void {
    for (const socket of this.#waiting) socket.destroy();
  }

  /** Called periodically. Closes the connections whose responses have gone unread for `unreadMs`. */
  look(nowMs: number): void {
    const { lines, unreadMs } = this.#options;
    for (const [socket, activity] of this.#pageActivity) {
      if (activity.progress.hasMoved(socket) || socket.writableLength === 0) activity.sinceMs = nowMs;
      else if (nowMs - activity.sinceMs >= unreadMs) {
        const why = "a response is not read";
        lines.warn(why, { remote: remoteOf(socket) }, `cut a connection: ${why}`);
        socket.destroy();
      }
    }
  }

  #pageAnswered(socket: Socket): void {
    const activity = this.#pageActivity.get(socket);
    if (activity === undefined) return;
    this.#pageRequests -= 1;
    activity.requests -= 1;
    if (activity.requests > 0) return;
    this.#pageActivity.delete(socket);
    // An idle HTTP/1.1 connection counts as waiting again. An HTTP/2 connection keeps counting as a client.
    if (!socket.destroyed && !this.#withoutHttp.has(socket)) this.#waiting.add(socket);
  }

  #socketClosed(socket: Socket): void {
    this.#waiting.delete(socket);
    // Subtract all of the socket's requests here. `#pageAnswered` runs on a response's "close" event, but when a socket
    // closes, Node.js emits that event only for the first of the pipelined responses.
    this.#pageRequests -= this.#pageActivity.get(socket)?.requests ?? 0;
    this.#pageActivity.delete(socket);
  }

  /** After a TLS handshake, replaces the waiting TCP socket with the TLS socket that wraps it. */
  #secured(socket: Socket): void {
    for (const tcpSocket of this.#waiting) {
      if (!wraps(tcpSocket as Socket, socket)) continue;
      this.#waiting.delete(tcpSocket);
      break;
    }
    this.#addWaiting(socket);
  }

  #addWaiting(socket: Socket): void {
    socket.setMaxListeners(SOCKET_LISTENERS_MAX);
    this.#waiting.add(socket);
    socket.once("close", () => this.#socketClosed(socket));
  }

  #addAndEvictOldest(socket: Socket): void {
    this.#addWaiting(socket);
    if (this.#waiting.size <= this.#options.waitingMax) return;
    const [oldest] = this.#waiting;
    if (oldest === undefined) return;
    const why = `too many connections from ${this.#options.who} are waiting for their handshake`;
    this.#options.onTurnedAway();
    this.#options.lines.warn(
      why,
      { remote: remoteOf(oldest as Socket) },
      `cut the oldest connection: ${why}`,
    );
    this.#waiting.delete(oldest);
    // Send a 503, because a client would conclude from a silent close that the node requires TLS. Do not wait for the
    // write, because the file descriptor is needed now.
    if (
      this.#options.who === "clients" &&
      oldest.writable &&
      !this.#withoutHttp.has(oldest) &&
      !this.#owesAnswer(oldest)
    )
      oldest.write(TOO_MANY_CONNECTIONS);
    oldest.destroy();
  }

  #clientError(error: NodeJS.ErrnoException, socket: Duplex): void {
    const { lines, onTurnedAway } = this.#options;
    const isInCall = this.#latestCalls.get(socket)?.complete === false;
    // The request timeout does not apply to a protocol call, whose body may be an endless stream. The protocol has its
    // own timeout for incomplete messages.
    if (isInCall && error.code === TIMED_OUT) return;
    const remote = remoteOf(socket as Socket);
    const failure = handshakeFailure(error);
    if (failure !== null) {
      onTurnedAway();
      lines.warn(failure.kind, { remote }, `cut a connection: ${failure.why}`);
      socket.destroy();
      return;
    }
    const code = error.code ?? "";
    // The client reset the connection or closed it mid-request, so no response can be sent.
    if (!socket.writable || code === "ECONNRESET" || (isInCall && code === "HPE_INVALID_EOF_STATE")) {
      socket.destroy();
      return;
    }
    const status = HEAD_ERRORS[code] ?? "400 Bad Request";
    onTurnedAway();
    const kind = this.#describeError(error);
    lines.warn(kind, { remote, code }, `cut a connection: ${kind}`);
    if (this.#owesAnswer(socket)) socket.destroy();
    else
      refuseUpgrade(
        socket,
        `HTTP/1.1 ${status}\r\nconnection: close\r\n\r\n${code === TOO_LONG ? TOO_LONG_BODY : ""}`,
      );
  }

  /**
   * Whether a fully received call may still be unanswered. No error status may be sent then, because the client would
   * take it for the answer to that call, which may be a write that still takes effect (C1).
   */
  #owesAnswer(socket: Duplex): boolean {
    const call = this.#latestCalls.get(socket);
    // A call whose body is still arriving is itself one of the unanswered requests, and does not count.
    return (
      call !== undefined && (this.#unansweredCounts.get(socket as Socket) ?? 0) > (call.complete ? 0 : 1)
    );
  }

  #describeError(error: NodeJS.ErrnoException): string {
    if (error.code === TIMED_OUT) return "it sent no request in time";
    if (!isTlsHandshake(error)) return "it sent invalid HTTP";
    return `it tried TLS, which this address does not use without ${CERTIFICATE_FLAGS[this.#options.who]}`;
  }
}

export function remoteOf({ remoteAddress, remotePort }: Socket): string {
  return `${remoteAddress}:${remotePort}`;
}
