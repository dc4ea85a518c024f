import type { IncomingMessage, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import type { MonitoredConnection } from "../client/connection-monitor.js";
import type { ThrottledSocket } from "../client/scheduling/socket-throttle.js";
import type { KeptBytes } from "../pace/kept-bytes.js";

/** Another protocol on the client address. It gets the connections of HTTP/2, and the requests of HTTP/1.1 that it claims. */
export interface Guest {
  /**
   * Takes a connection that began with the preface of HTTP/2; `head` is all that was read of it. With a `refusal` its certificate
   * does not let it in: it may be told so, and the door ends it soon.
   */
  connect(socket: Socket, head: Buffer, host: GuestHost, refusal: string | null): void;
  /** Whether a request is a call of a client, which counts as a connection and not against the limits of pages. */
  isCall(request: IncomingMessage): boolean;
  call(request: IncomingMessage, response: ServerResponse, host: GuestHost): void;
  /** Answers a request for a page. False: the guest has no such page. */
  page(request: IncomingMessage, response: ServerResponse): boolean;
  /** What it adds to the answer of `/health`. */
  health(query: URLSearchParams): Readonly<Record<string, string>>;
  /** How many calls have ended, by method and by the name of their status. */
  callCounts(): Iterable<{ readonly method: string; readonly code: string; readonly count: number }>;
  /** Sends its clients elsewhere. Their connections close when their last calls are answered. */
  goAway(): void;
  /** Whether a call is open that will soon have its answer, unlike a stream or the wait for a lock. */
  readonly isAnswering?: boolean;
}

export interface GuestConnection extends MonitoredConnection, ThrottledSocket {
  readonly socket: Socket;
  readonly remote: string;
}

/** Holds a guest's connections to the limits that the node's own have, and counts both together (C5, C7). */
export interface GuestHost {
  /** Clients together have so much unread that those who are behind should get no more. */
  readonly isCrowded: boolean;
  /** It counts the requests that calls keep while they last. */
  readonly kept: KeptBytes;
  /** Whether the client offered HTTP/1.1 too. Probes, browsers and proxies do, and clients of gRPC do not. */
  mayWantPages(socket: Socket): boolean;
  /** Serves a request for a page that came over HTTP/2, within the limits of those over HTTP/1.1. */
  page(request: IncomingMessage, response: ServerResponse): void;
  /** It is watched from now until its socket closes. */
  enter(connection: GuestConnection): void;
  sent(bytes: number): void;
  received(bytes: number): void;
  /** Its input took as much work as so many bytes do. This may call its `hold`. */
  worked(connection: GuestConnection, bytes: number): void;
  /** Logs and counts that it is cut for what it did. `kind` is one of a few. */
  cut(connection: GuestConnection, kind: string, why: string): void;
}
