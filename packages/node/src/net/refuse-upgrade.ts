import type { IncomingMessage } from "node:http";
import type { Duplex } from "node:stream";

/**
 * Returns true if an upgrade request has a body, which a WebSocket handshake never has. While such a body is
 * incomplete, Node.js 26 passes a wrapper stream instead of the socket. The wrapper does not count bytes, so it would
 * bypass the limits that depend on byte counts (C7).
 */
export function hasBody({ headers, socket }: IncomingMessage, handedOver: Duplex): boolean {
  // A wrapper stream proves that there is a body. The headers may not show it, because Node.js omits the end of a very
  // long header list from `headers`.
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
