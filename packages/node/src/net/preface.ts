import type { Server } from "node:http";
import type { Socket } from "node:net";
import { TLSSocket, Server as TlsServer } from "node:tls";
import { clearTimeout, setTimeout } from "@raftkv/protocol/timers";

/** A client of HTTP/2 begins with this (RFC 9113, 3.4). */
const PREFACE = Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");

export interface PrefaceOptions {
  readonly withinMs: number;
  /** `head` is all that was read. */
  readonly onHttp2: (socket: Socket, head: Buffer) => void;
  /** Too little came in time to tell. */
  readonly onLate: (socket: Socket) => void;
}

/**
 * Looks at the first bytes of each connection before the server's parser gets it. What is no HTTP/2 goes to the parser with those
 * bytes, and nothing of this stays in its way. To be called before anybody else listens for the server's connections.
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
  // A client that has agreed on HTTP/2 and sends something else would not understand an answer in HTTP/1.1.
  const isAgreed = socket instanceof TLSSocket && socket.alpnProtocol === "h2";
  let head: Buffer | null = null;
  const destroy = (): void => void socket.destroy();
  const stop = (): void => {
    clearTimeout(timer);
    socket.off("data", look).off("end", destroy).off("close", stop);
  };
  const look = (chunk: Buffer): void => {
    head = head === null ? chunk : Buffer.concat([head, chunk]);
    const length = Math.min(head.length, PREFACE.length);
    const matches = PREFACE.compare(head, 0, length, 0, length) === 0;
    if (matches && length < PREFACE.length) return;
    stop();
    if (matches || isAgreed) {
      options.onHttp2(socket, head);
      return;
    }
    socket.off("error", destroy);
    toParser();
    socket.unshift(head);
  };
  const late = (): void => {
    stop();
    options.onLate(socket);
  };
  // If this process stood still, the bytes may be there and unread: timers run before sockets are read.
  let timer = setTimeout(() => (timer = setTimeout(late, 1)), options.withinMs);
  socket.on("data", look).on("end", destroy).on("error", destroy).on("close", stop);
}
