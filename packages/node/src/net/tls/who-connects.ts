import type { Socket } from "node:net";
import { TLSSocket } from "node:tls";
import { tlsFaultOf } from "@raftkv/protocol";
import { isForServers } from "../../settings/certificates.js";
import type { CertificateFiles } from "../../settings/certificates.js";

/** The first byte of what a client sends to begin with TLS. */
const TLS_HANDSHAKE = 0x16;

/**
 * Whether a connection over TLS is the one that came as `below`. Node.js has a socket for each, and nothing public that leads from the one to
 * the other; the ends of a connection are of no other one.
 */
export function isOver(below: Socket, secure: Socket): boolean {
  return (
    below.remotePort === secure.remotePort &&
    below.remoteAddress === secure.remoteAddress &&
    below.localAddress === secure.localAddress
  );
}

/** Why one that must show a certificate of the CA is not let in; null when it has. */
export function certificateFault(socket: Socket, who: CertificateFiles["who"]): string | null {
  // `authorized` alone is not enough: Node.js says so of a session that is resumed even if no certificate was ever shown.
  const certificate = socket instanceof TLSSocket ? socket.getPeerX509Certificate() : undefined;
  if (certificate === undefined) return "none was shown";
  const { authorizationError, authorized } = socket as TLSSocket;
  if (!authorized) return String(authorizationError);
  // The CA may be that of the clients too, and a client is no member.
  return who === "members" && !isForServers(certificate) ? "it is for clients alone" : null;
}

/** How it went wrong with one that connected, for the log. */
export interface HandshakeFailure {
  /** One of a few. */
  readonly kind: string;
  readonly why: string;
}

/** Null when the error is none of TLS. */
export function handshakeFailure(error: NodeJS.ErrnoException): HandshakeFailure | null {
  const { code = "", message } = error;
  if (!/^ERR_(?:SSL|TLS)_/.test(code)) return null;
  if (code === "ERR_SSL_HTTP_REQUEST") {
    const kind = "plain HTTP came, and this address speaks TLS only";
    return { kind, why: kind };
  }
  const kind = "TLS failed";
  const { reason = message } = error as { readonly reason?: string };
  const fault = tlsFaultOf(error);
  const what = fault?.kind === "refused" ? `it does not take this node's certificate: ${fault.why}` : reason;
  return { kind, why: `${kind}: ${what}` };
}

/** Whether what could not be read as HTTP was the beginning of TLS. */
export function isTlsHandshake(error: Error): boolean {
  return (error as { readonly rawPacket?: Uint8Array }).rawPacket?.[0] === TLS_HANDSHAKE;
}
