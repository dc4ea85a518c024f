import type { IncomingMessage } from "node:http";
import type { Duplex } from "node:stream";

/**
 * Whether an upgrade request has a body, which no WebSocket handshake has. Until such a body is whole, Node.js 26 hands over a stream of
 * its own in place of the socket. That counts no bytes, so the limits that are reckoned from them would hold for nobody (C7).
 */
export function hasBody({ headers, socket }: IncomingMessage, handedOver: Duplex): boolean {
  // Of very many headers Node.js shows only the first, and heeds all.
  if (handedOver !== socket) return true;
  return headers["transfer-encoding"] !== undefined || Number(headers["content-length"] ?? 0) !== 0;
}

/**
 * Node.js takes its own listener off a socket that asks for an upgrade, and an error that nobody listens to ends the
 * process: so a client that resets the connection would take the node down (C6, J).
 */
export function refuseUpgrade(socket: Duplex, response: string | Buffer): void {
  socket.on("error", () => socket.destroy());
  socket.once("finish", () => socket.destroy());
  socket.end(response);
}
