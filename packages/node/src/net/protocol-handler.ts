import type { IncomingMessage, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import type { KeptBytes } from "../scheduling/kept-bytes.js";
import type { MonitoredConnection } from "./connection-monitor.js";
import type { ThrottledSocket } from "../scheduling/scheduler.js";

/**
 * A protocol's hooks into the client address. If several protocols claim a connection or request, the first wins. A
 * *call* is a request of the protocol's API. Any other asks for a plain HTTP endpoint, such as `/version`.
 */
export interface ProtocolHandler {
  /**
   * Takes over an HTTP/2 connection. `head` holds the bytes already read. A non-null `refusal` explains why the
   * client's certificate was rejected; the handler may report it before the node closes the connection.
   */
  connect?(socket: Socket, head: Buffer, host: ProtocolHost, refusal: string | null): void;
  /** Returns true to handle the request in `call`. The connection then counts as a client, not as an endpoint request. */
  isCall?(request: IncomingMessage): boolean;
  call?(request: IncomingMessage, response: ServerResponse, host: ProtocolHost): void;
  /** Answers a request for an endpoint, or returns false if the protocol has no such endpoint. */
  serveHttp?(request: IncomingMessage, response: ServerResponse): boolean;
  /**
   * Like `page`, but is asked first, for any method, and before the node checks a login. The protocol must authorize
   * the request itself.
   */
  serveOwnHttp?(request: IncomingMessage, response: ServerResponse): boolean;
  /** Returns extra fields for the `/health` response. */
  health?(query: URLSearchParams): Readonly<Record<string, string>>;
  /** Returns the number of finished calls, by method and status name. */
  callCounts?(): Iterable<{ readonly method: string; readonly code: string; readonly count: number }>;
  /** Asks the clients to move to other nodes. Each connection closes once its last call is answered. */
  goAway?(): void;
  /** True while a short call is in progress. Streams and calls that wait for a lock do not count. */
  readonly isAnswering?: boolean;
}

export interface ProtocolConnection extends MonitoredConnection, ThrottledSocket {
  readonly socket: Socket;
  readonly remote: string;
}

/** Applies the node's limits, which all protocols share, to a protocol's connections (C5, C7). */
export interface ProtocolHost {
  /** True while the total of unread replies is so high that slow clients should be sent no more. */
  readonly isCrowded: boolean;
  /** Counts the bytes of the requests that open calls keep in memory. */
  readonly kept: KeptBytes;
  /** Returns true if the client also offered HTTP/1.1. Probes, browsers and proxies do; gRPC clients do not. */
  mayWantPages(socket: Socket): boolean;
  /** Serves an endpoint that was requested over HTTP/2, within the same limits as over HTTP/1.1. */
  serveHttp(request: IncomingMessage, response: ServerResponse): void;
  /** Monitors the connection until its socket closes. */
  enter(connection: ProtocolConnection): void;
  sent(bytes: number): void;
  received(bytes: number): void;
  /** Charges the connection for work equivalent to reading `bytes` bytes. This may call the connection's `hold`. */
  worked(connection: ProtocolConnection, bytes: number): void;
  /** Logs and counts a connection that was closed for misbehaving. `kind` must come from a small fixed set. */
  cut(connection: ProtocolConnection, kind: string, why: string): void;
}

export type CombinedHandler = Required<ProtocolHandler> & { readonly speaksHttp2: boolean };

export function combineHandlers(handlers: readonly ProtocolHandler[]): CombinedHandler {
  const http2 = handlers.find((handler) => handler.connect !== undefined);
  const claimant = (request: IncomingMessage) =>
    handlers.find((handler) => handler.isCall?.(request) === true);
  return {
    speaksHttp2: http2 !== undefined,
    connect: (socket, head, host, refusal) => http2?.connect?.(socket, head, host, refusal),
    isCall: (request) => claimant(request) !== undefined,
    call: (request, response, host) => claimant(request)?.call?.(request, response, host),
    serveHttp: (request, response) =>
      handlers.some((handler) => handler.serveHttp?.(request, response) === true),
    serveOwnHttp: (request, response) =>
      handlers.some((handler) => handler.serveOwnHttp?.(request, response) === true),
    health: (query) => Object.assign({}, ...handlers.map((handler) => handler.health?.(query))),
    callCounts: () => handlers.flatMap((handler) => [...(handler.callCounts?.() ?? [])]),
    goAway: () => handlers.forEach((handler) => handler.goAway?.()),
    get isAnswering() {
      return handlers.some((handler) => handler.isAnswering === true);
    },
  };
}
