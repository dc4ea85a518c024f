import type { IncomingMessage, Server, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import type { Duplex } from "node:stream";
import { Server as TlsServer } from "node:tls";
import { CERTIFICATE_REFUSED, LinkProgress } from "@raftkv/protocol";
import { clearTimeout, performance, setTimeout } from "@raftkv/protocol/timers";
import { HttpThrottle } from "./http-throttle.js";
import type { CombinedHandler, ProtocolHost } from "./protocol-handler.js";
import { divertHttp2 } from "./preface.js";
import { hasBody, refuseUpgrade } from "./refuse-upgrade.js";
import type { RepeatedLines } from "../log-lines/repeated-lines.js";
import { certificateFault, handshakeFailure, isOver, isTlsHandshake } from "./tls/who-connects.js";

export interface ConnectionGateOptions {
  /** What those who come are to become. */
  readonly who: "clients" | "members";
  /** From the connection to the end of an HTTP head, or of the hello. */
  readonly handshakeMs: number;
  /** Connections that have neither said hello nor have an HTTP request under way. */
  readonly waitingMax: number;
  /** HTTP requests under way. */
  readonly requestsMax: number;
  /** How long a response may wait for its reader. */
  readonly unreadMs: number;
  readonly lines: RepeatedLines;
  /** A connection or a request was refused, or gave way. */
  readonly onTurnedAway: () => void;
  readonly onRequest: (request: IncomingMessage, response: ServerResponse) => void;
  readonly onUpgrade: (request: IncomingMessage, socket: Socket, head: Buffer) => void;
  /** Whether they must have shown a certificate of the CA. */
  readonly wantsCertificates: boolean;
}

/** Admits the clients of other protocols than the native one. Both methods return false if there is no room. */
export interface Entrance extends ProtocolHost {
  readonly handler: CombinedHandler;
  admit(socket: Socket): boolean;
  admitHttp2(socket: Socket): boolean;
}

/** Somebody who asked, and since when nothing of the answers has gone on its way. */
interface Asking {
  requests: number;
  readonly progress: LinkProgress;
  sinceMs: number;
}

const TIMED_OUT = "ERR_HTTP_REQUEST_TIMEOUT";

/** What is answered to bytes that are no HTTP, by the parser's code; 400 for all others. */
const HEAD_ERRORS: Readonly<Record<string, string>> = {
  [TIMED_OUT]: "408 Request Timeout",
  HPE_HEADER_OVERFLOW: "431 Request Header Fields Too Large",
};

/** What a client hears that the node has no room for. */
const TOO_MANY_CONNECTIONS =
  "HTTP/1.1 503 Too Many Connections\r\nconnection: close\r\nretry-after: 1\r\n\r\n";

/** Empty SETTINGS, and a GOAWAY whose last stream is 0: every request may be sent again (RFC 9113, 6.8). */
const NOTHING_TAKEN = Buffer.from("0000000400000000000000080700000000000000000000000000", "hex");

/** Requests of one connection that may wait for their answers: most clients wait for each one before they send the next. */
const PIPELINED_MAX = 16;

/** What makes an address speak TLS. */
const CERTIFICATE_FLAGS = { clients: "--cert-file", members: "--peer-cert-file" } as const;

/**
 * Who has connected and is not known yet, and who asks by HTTP (C7). Anybody can connect; so of those who wait the one that has waited
 * longest gives way when there are too many. Who speaks is through in a moment.
 */
export class ConnectionGate {
  readonly #options: ConnectionGateOptions;
  /** In the order in which they came. */
  readonly #waiting = new Set<Duplex>();
  /** Those that would not understand HTTP: TLS is still to be agreed on them, or they were upgraded. */
  readonly #withoutHttp = new WeakSet<Duplex>();
  readonly #asking = new Map<Socket, Asking>();
  /** How many requests of a connection have no answer yet, those among them that are refused. */
  readonly #pipelined = new WeakMap<Socket, number>();
  readonly #httpThrottle = new HttpThrottle();
  /** The guest's latest call on a connection. */
  readonly #calls = new WeakMap<Duplex, IncomingMessage>();
  #entrance: Entrance | null = null;
  #requests = 0;

  constructor(options: ConnectionGateOptions) {
    this.#options = options;
  }

  /** Before anything is read from it. What it serves comes through here: it must have no other listeners for requests. */
  guard(server: Server, entrance: Entrance | null = null): void {
    const { handshakeMs } = this.#options;
    this.#entrance = entrance;
    if (entrance?.handler.speaksHttp2 === true) {
      divertHttp2(server, {
        withinMs: handshakeMs,
        onHttp2: (socket, head) => this.#http2(entrance, socket, head),
        onLate: (socket) => this.#noHttp(Object.assign(new Error("late"), { code: TIMED_OUT }), socket),
      });
    }
    server.headersTimeout = handshakeMs;
    server.requestTimeout = handshakeMs;
    const isSecure = server instanceof TlsServer;
    server.on("connection", (socket: Socket) => {
      if (isSecure) this.#withoutHttp.add(socket);
      this.#entered(socket);
    });
    server.on("secureConnection", (socket: Socket) => this.#secured(socket));
    server.on("clientError", (error: NodeJS.ErrnoException, socket: Duplex) => this.#noHttp(error, socket));
    server.on("request", (request, response) => this.#request(request, response));
    server.on("upgrade", (request, socket, head) => this.#upgrade(request, socket as Socket, head));
  }

  get waiting(): number {
    return this.#waiting.size;
  }

  /** It has said hello. */
  admitted(socket: Duplex): void {
    this.#waiting.delete(socket);
  }

  #request(request: IncomingMessage, response: ServerResponse): void {
    const { socket } = request;
    if (!this.#isInTurn(socket, response)) return;
    const refusal = this.#certificateRefusal(socket);
    if (refusal !== null) {
      response.writeHead(403, refusal, { "content-type": "text/plain", connection: "close" });
      response.end(`${refusal}\n`);
      return;
    }
    if (this.#entrance?.handler.isCall(request) === true) this.#call(this.#entrance, request, response);
    else this.page(request, response);
  }

  /** Serves a request for a page in its turn, whichever version of HTTP has brought it. */
  page(request: IncomingMessage, response: ServerResponse): void {
    const { socket } = request;
    const { lines, onRequest, onTurnedAway, requestsMax } = this.#options;
    // Whoever watches over the process must not end it for what others ask; this costs no more than a refusal.
    const isHealth = request.url === "/health" || request.url === "/livez";
    if (this.#requests >= requestsMax && !isHealth) {
      const why = "too many HTTP requests";
      onTurnedAway();
      lines.warn(why, { remote: remoteOf(socket), requests: this.#requests }, `refused a request: ${why}`);
      response.writeHead(503, { "content-type": "text/plain", connection: "close", "retry-after": "1" });
      response.end(`${why} are under way\n`);
      return;
    }
    this.#requests += 1;
    this.#waiting.delete(socket);
    const asking = this.#asking.get(socket);
    if (asking === undefined) {
      this.#asking.set(socket, { requests: 1, progress: new LinkProgress(), sinceMs: performance.now() });
    } else asking.requests += 1;
    response.once("close", () => this.#answered(socket));
    if (isHealth) onRequest(request, response);
    else this.#httpThrottle.add(response, () => onRequest(request, response));
  }

  #call(entrance: Entrance, request: IncomingMessage, response: ServerResponse): void {
    const { socket } = request;
    if (!entrance.admit(socket)) {
      response.writeHead(503, "Too Many Connections", { connection: "close", "retry-after": "1" });
      response.end();
      return;
    }
    this.admitted(socket);
    this.#calls.set(socket, request);
    entrance.handler.call(request, response, entrance);
  }

  #http2(entrance: Entrance, socket: Socket, head: Buffer): void {
    this.#withoutHttp.add(socket);
    const refusal = this.#certificateRefusal(socket);
    if (refusal !== null) {
      const timer = setTimeout(() => socket.destroy(), this.#options.handshakeMs);
      socket.once("close", () => clearTimeout(timer));
    } else if (entrance.admitHttp2(socket)) this.admitted(socket);
    else {
      // The last place was taken during its handshake. It may ask again, and is then given HTTP/1.1.
      if (entrance.mayWantPages(socket)) refuseUpgrade(socket, NOTHING_TAKEN);
      // A connection that fails sends a client of gRPC to another node; one that answers with errors would keep it.
      else socket.destroy();
      return;
    }
    entrance.handler.connect(socket, head, entrance, refusal);
  }

  /**
   * Node.js tells of all requests that lie in what was read, two thousand at times, before anything else is done (C5). So who sends on and on without
   * an answer is cut.
   */
  #isInTurn(socket: Socket, response: ServerResponse): boolean {
    const open = this.#pipelined.get(socket) ?? 0;
    if (open === PIPELINED_MAX) {
      const { lines, onTurnedAway } = this.#options;
      const why = "too many HTTP requests came over it at one time";
      onTurnedAway();
      lines.warn(why, { remote: remoteOf(socket) }, `cut a connection: ${why}`);
      socket.destroy();
      return false;
    }
    this.#pipelined.set(socket, open + 1);
    response.once("close", () => this.#pipelined.set(socket, (this.#pipelined.get(socket) ?? 1) - 1));
    return true;
  }

  #upgrade(request: IncomingMessage, socket: Socket, head: Buffer): void {
    if (request.socket.destroyed) {
      // What stands in for the socket would pass its error on, and nobody listens for that.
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
    const refusal = this.#certificateRefusal(socket) ?? this.#pageRefusal(request);
    if (refusal === null) this.#options.onUpgrade(request, socket, head);
    else refuseUpgrade(socket, `HTTP/1.1 403 ${refusal}\r\nconnection: close\r\n\r\n`);
  }

  /** Any page that somebody looks at could come in through their browser: from within the network, and with their certificate. */
  #pageRefusal({ headers, socket }: IncomingMessage): string | null {
    if (headers.origin === undefined) return null;
    const { lines, onTurnedAway } = this.#options;
    const why = "web pages are not served";
    onTurnedAway();
    lines.warn(why, { remote: remoteOf(socket), origin: headers.origin }, `refused a connection: ${why}`);
    return "Web Pages Are Not Served";
  }

  /** Null: it may come in. */
  #certificateRefusal(socket: Socket): string | null {
    const { lines, onTurnedAway, wantsCertificates, who } = this.#options;
    const fault = wantsCertificates ? certificateFault(socket, who) : null;
    if (fault === null) return null;
    const kind = `${who} must show a certificate of the CA`;
    onTurnedAway();
    lines.warn(kind, { remote: remoteOf(socket), fault }, `refused a connection: ${kind}: ${fault}`);
    return `${CERTIFICATE_REFUSED}${fault}`;
  }

  /** The node stops. */
  close(): void {
    for (const socket of this.#waiting) socket.destroy();
  }

  /** Cuts those who asked for something and do not read it. */
  look(nowMs: number): void {
    const { lines, unreadMs } = this.#options;
    for (const [socket, asking] of this.#asking) {
      if (asking.progress.hasMoved(socket) || socket.writableLength === 0) asking.sinceMs = nowMs;
      else if (nowMs - asking.sinceMs >= unreadMs) {
        const why = "a response is not read";
        lines.warn(why, { remote: remoteOf(socket) }, `cut a connection: ${why}`);
        socket.destroy();
      }
    }
  }

  #answered(socket: Socket): void {
    const asking = this.#asking.get(socket);
    if (asking === undefined) return;
    this.#requests -= 1;
    asking.requests -= 1;
    if (asking.requests > 0) return;
    this.#asking.delete(socket);
    // A connection of HTTP/2 stays a client between its pages.
    if (!socket.destroyed && !this.#withoutHttp.has(socket)) this.#waiting.add(socket);
  }

  #left(socket: Socket): void {
    this.#waiting.delete(socket);
    // Of several requests on one socket Node.js tells only the first that it is gone.
    this.#requests -= this.#asking.get(socket)?.requests ?? 0;
    this.#asking.delete(socket);
  }

  /** From here on another socket stands for the connection, the one over TLS. */
  #secured(socket: Socket): void {
    for (const below of this.#waiting) {
      if (!isOver(below as Socket, socket)) continue;
      this.#waiting.delete(below);
      break;
    }
    this.#wait(socket);
  }

  #wait(socket: Socket): void {
    this.#waiting.add(socket);
    socket.once("close", () => this.#left(socket));
  }

  #entered(socket: Socket): void {
    this.#wait(socket);
    if (this.#waiting.size <= this.#options.waitingMax) return;
    const [oldest] = this.#waiting;
    if (oldest === undefined) return;
    const why = `too many connections that are no ${this.#options.who} yet`;
    this.#options.onTurnedAway();
    this.#options.lines.warn(why, { remote: remoteOf(oldest as Socket) }, `cut the oldest of ${why}`);
    this.#waiting.delete(oldest);
    // A client would take a silent end for a node that wants TLS. The answer is not waited for: the file is needed now.
    if (this.#options.who === "clients" && oldest.writable && !this.#withoutHttp.has(oldest))
      oldest.write(TOO_MANY_CONNECTIONS);
    oldest.destroy();
  }

  #noHttp(error: NodeJS.ErrnoException, socket: Duplex): void {
    const { lines, onTurnedAway } = this.#options;
    const isInCall = this.#calls.get(socket)?.complete === false;
    // The body of a call may be a stream without end. The guest has its own limit for a message that stays unfinished.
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
    // It was reset, or went away in the middle: nobody is there to be answered.
    if (!socket.writable || code === "ECONNRESET" || (isInCall && code === "HPE_INVALID_EOF_STATE")) {
      socket.destroy();
      return;
    }
    const status = HEAD_ERRORS[code] ?? "400 Bad Request";
    onTurnedAway();
    const kind = this.#kindOf(error);
    lines.warn(kind, { remote, code }, `cut a connection: ${kind}`);
    refuseUpgrade(socket, `HTTP/1.1 ${status}\r\nconnection: close\r\n\r\n`);
  }

  #kindOf(error: NodeJS.ErrnoException): string {
    if (error.code === TIMED_OUT) return "no request came in time";
    if (!isTlsHandshake(error)) return "what came is no HTTP";
    return `TLS came, and this address speaks none without ${CERTIFICATE_FLAGS[this.#options.who]}`;
  }
}

export function remoteOf({ remoteAddress, remotePort }: Socket): string {
  return `${remoteAddress}:${remotePort}`;
}
