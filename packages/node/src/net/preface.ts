import type { Server } from "node:http";
import type { Socket } from "node:net";
import { TLSSocket, Server as TlsServer } from "node:tls";
import { clearTimeout, setTimeout } from "@raftkv/base/timers";

/** The connection preface that every HTTP/2 client sends first (RFC 9113, 3.4). */
const PREFACE = Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");

export interface PrefaceOptions {
  readonly withinMs: number;
  /** `head` holds the bytes that have already been read. */
  readonly onHttp2: (socket: Socket, head: Buffer) => void;
  /** Called if too few bytes arrived in time to identify the protocol. */
  readonly onLate: (socket: Socket) => void;
}

/**
 * Inspects the first bytes of each connection and diverts HTTP/2 to `onHttp2`. Other connections are passed, with those
 * bytes, to the server's own parser. Call this before adding any other connection listener to the server.
 */
export function divertHttp2(server: Server, options: PrefaceOptions): void {
  const event = server instanceof TlsServer ? "secureConnection" : "connection";
  const parsers = server.listeners(event) as ((socket: Socket) => void)[];
  server.removeAllListeners(event);
  server.on(event, (socket: Socket) => {
    awaitPreface(socket, options, () => {
      for (const parse of parsers) parse.call(server, socket);
    });
  });
}

function awaitPreface(socket: Socket, options: PrefaceOptions, toParser: () => void): void {
  // A client that negotiated HTTP/2 through ALPN goes to `onHttp2` even if its preface is wrong, because it would not
  // understand an HTTP/1.1 error.
  const hasNegotiatedHttp2 = socket instanceof TLSSocket && socket.alpnProtocol === "h2";
  let head: Buffer | null = null;
  const destroy = (): void => void socket.destroy();
  const stop = (): void => {
    clearTimeout(timer);
    socket.off("data", onData).off("end", destroy).off("close", stop);
  };
  const onData = (chunk: Buffer): void => {
    head = head === null ? chunk : Buffer.concat([head, chunk]);
    const length = Math.min(head.length, PREFACE.length);
    const matches = PREFACE.compare(head, 0, length, 0, length) === 0;
    if (matches && length < PREFACE.length) return;
    stop();
    if (matches || hasNegotiatedHttp2) {
      options.onHttp2(socket, head);
      return;
    }
    socket.off("error", destroy);
    toParser();
    // A body that begins in a large first chunk pauses the socket at once. The parser reads the socket's handle directly,
    // and Node.js restarts that handle after this callback, so the whole body would pile up in memory (C7). A listener
    // for "data" makes the parser read through the stream, which does stay paused. That outlasts the listener.
    if (head.length >= socket.readableHighWaterMark) socket.on("data", onData).off("data", onData);
    socket.unshift(head);
  };
  const onTimeout = (): void => {
    stop();
    options.onLate(socket);
  };
  // If this process was stalled, the timer can fire although the bytes have arrived, because Node.js runs timers before
  // it reads sockets. The extra 1 ms timer lets those bytes be read first.
  let timer = setTimeout(() => (timer = setTimeout(onTimeout, 1)), options.withinMs);
  socket.on("data", onData).on("end", destroy).on("error", destroy).on("close", stop);
}
