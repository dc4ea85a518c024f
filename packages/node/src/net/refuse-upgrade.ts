import type { IncomingMessage } from "node:http";
import type { Duplex } from "node:stream";

/**
 * Returns true if an upgrade request has a body, which a WebSocket handshake never has. Such a request must be
 * rejected. While its body is incomplete, Node.js 26 hands over a wrapper stream instead of the socket. The wrapper
 * does not count bytes, so the node could not enforce its byte limits on the connection (C7).
 */
export function hasBody({ headers, socket }: IncomingMessage, handedOver: Duplex): boolean {
  // A wrapper stream proves that there is a body. Checking `headers` alone is not enough, because Node.js truncates a
  // very long header list.
  if (handedOver !== socket) return true;
  return headers["transfer-encoding"] !== undefined || Number(headers["content-length"] ?? 0) !== 0;
}

/**
 * Sends `response` and closes the socket. Node.js removes its error listener from a socket on upgrade, so without a new
 * listener a client could crash the node by resetting the connection (C6).
 */
export function refuseUpgrade(socket: Duplex, response: string | Buffer): void {
  socket.on("error", () => socket.destroy());
  socket.once("finish", () => socket.destroy());
  socket.end(response);
}

/** @param status the status code and the reason phrase. */
export function refuseWithStatus(socket: Duplex, status: string): void {
  refuseUpgrade(socket, `HTTP/1.1 ${status}\r\nconnection: close\r\n\r\n`);
}
