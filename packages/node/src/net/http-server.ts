import { IncomingMessage, createServer } from "node:http";
import type { Server } from "node:http";
import type { Socket } from "node:net";
import type { LiveCertificates } from "./tls/live-certificates.js";

/** A machine that vanished is found out by its kernel's silence, also while nobody looks at the connection. */
const KEEPALIVE_MS = 15_000;

/**
 * Some clients offer to go on in another protocol with whatever they ask, as Java's does with HTTP/2. Who does not take that up answers as if nothing had been said (RFC 9110,
 * 7.8), but Node.js takes every offer for an upgrade as soon as a server knows of one kind.
 */
class Request extends IncomingMessage {
  /** Set by Node.js, also while this is being made. */
  declare private offered: boolean | null;

  get upgrade(): boolean {
    // Behind an upgrade it reads no more requests, as nothing else makes it do with those that came together: so for one that was cut this ends them (C5).
    if (this.socket.destroyed) return true;
    // Of a CONNECT, which is one as well, there is no such header.
    const { upgrade = "websocket" } = this.headers;
    return this.offered === true && upgrade.toLowerCase() === "websocket";
  }

  set upgrade(isOffered: boolean | null) {
    this.offered = isOffered;
  }
}

/** The server of one address of a node: over TLS where that has certificates. It serves nobody until a ConnectionGate guards it. */
export function createHttpServer(
  handshakeMs: number,
  certificates: LiveCertificates | null,
  chooseProtocol: ((socket: Socket, offered: readonly string[]) => string | undefined) | null = null,
): Server {
  const options = {
    IncomingMessage: Request,
    keepAlive: true,
    keepAliveInitialDelay: KEEPALIVE_MS,
    connectionsCheckingInterval: Math.max(50, handshakeMs >> 2),
  };
  if (certificates === null) return createServer(options);
  const secure = { ...options, handshakeTimeout: handshakeMs };
  if (chooseProtocol === null) return certificates.createServer({ ...secure, ALPNProtocols: ["http/1.1"] });
  return certificates.createServer({
    ...secure,
    ALPNCallback(this: Socket, { protocols }) {
      return chooseProtocol(this, protocols);
    },
  });
}
