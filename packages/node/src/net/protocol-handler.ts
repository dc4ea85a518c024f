import type { IncomingMessage, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import type { KeptBytes } from "../pace/kept-bytes.js";
import type { MonitoredConnection } from "./connection-monitor.js";
import type { ThrottledSocket } from "./socket-throttle.js";

/** A protocol's part of the client address. If several protocols want the same connection or request, the first one gets it. */
export interface ProtocolHandler {
  /**
   * Takes an HTTP/2 connection; `head` is what has been read from it. A `refusal` explains why the client's certificate is
   * not accepted. The handler may report that, and the node closes the connection soon.
   */
  connect?(socket: Socket, head: Buffer, host: ProtocolHost, refusal: string | null): void;
  /** Claims an HTTP/1.1 request for `call`. Its connection then counts as a client, and not against the limits for pages. */
  isCall?(request: IncomingMessage): boolean;
  call?(request: IncomingMessage, response: ServerResponse, host: ProtocolHost): void;
  /** Answers a request for a page, or returns false if the protocol has no such page. */
  page?(request: IncomingMessage, response: ServerResponse): boolean;
  /** Returns fields to add to the answer of `/health`. */
  health?(query: URLSearchParams): Readonly<Record<string, string>>;
  /** Returns the number of finished calls, by method and status name. */
  callCounts?(): Iterable<{ readonly method: string; readonly code: string; readonly count: number }>;
  /** Sends the clients to other nodes. Each connection closes once its last call is answered. */
  goAway?(): void;
  /** True while a call is about to be answered. Streams and waits for a lock do not count. */
  readonly isAnswering?: boolean;
}

export interface ProtocolConnection extends MonitoredConnection, ThrottledSocket {
  readonly socket: Socket;
  readonly remote: string;
}

/** Applies the node's limits, which all protocols share, to a protocol's connections (C5, C7). */
export interface ProtocolHost {
  /** True while all clients together have so many unread replies that the slow ones should get no more. */
  readonly isCrowded: boolean;
  /** Counts the bytes of the requests that open calls keep in memory. */
  readonly kept: KeptBytes;
  /** Returns true if the client also offered HTTP/1.1. Probes, browsers and proxies do; gRPC clients do not. */
  mayWantPages(socket: Socket): boolean;
  /** Serves a page that was requested over HTTP/2, within the same limits as over HTTP/1.1. */
  page(request: IncomingMessage, response: ServerResponse): void;
  /** Monitors the connection until its socket closes. */
  enter(connection: ProtocolConnection): void;
  sent(bytes: number): void;
  received(bytes: number): void;
  /** Charges the connection for work that equals reading this many bytes. It may call the connection's `hold`. */
  worked(connection: ProtocolConnection, bytes: number): void;
  /** Logs and counts that the connection was closed for misbehaving. `kind` must be one of a few fixed texts. */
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
    page: (request, response) => handlers.some((handler) => handler.page?.(request, response) === true),
    health: (query) => Object.assign({}, ...handlers.map((handler) => handler.health?.(query))),
    callCounts: () => handlers.flatMap((handler) => [...(handler.callCounts?.() ?? [])]),
    goAway: () => handlers.forEach((handler) => handler.goAway?.()),
    get isAnswering() {
      return handlers.some((handler) => handler.isAnswering === true);
    },
  };
}
