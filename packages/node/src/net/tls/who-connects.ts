// Checks the certificates of incoming TLS connections, and describes failed handshakes for the log.
import type { Socket } from "node:net";
import { TLSSocket } from "node:tls";
import { explained, tlsFaultOf } from "@raftkv/protocol";
import { isForServers } from "../../settings/tls/certificates.js";
import type { CertificateFiles } from "../../settings/tls/certificates.js";

const TLS_HANDSHAKE = 0x16;

/**
 * Returns true if the TLS socket `secure` wraps the TCP socket `below`. Node.js has no public link between the two, so
 * this compares their endpoints, which identify a connection.
 */
export function wraps(below: Socket, secure: Socket): boolean {
  return (
    below.remotePort === secure.remotePort &&
    below.remoteAddress === secure.remoteAddress &&
    below.localAddress === secure.localAddress
  );
}

/** Returns why the other side's certificate is not acceptable, or null if it is. */
export function certificateFault(socket: Socket, who: CertificateFiles["who"]): string | null {
  // `authorized` is not enough: Node.js sets it for a resumed session even if no certificate was ever presented.
  const certificate = socket instanceof TLSSocket ? socket.getPeerX509Certificate() : undefined;
  if (certificate === undefined) return "none was shown";
  const { authorizationError, authorized } = socket as TLSSocket;
  if (!authorized) return explained(String(authorizationError));
  // The same CA may also sign client certificates, and such a certificate must not let its holder act as a member.
  return who === "members" && !isForServers(certificate)
    ? "it is for clients alone, and this is the peer address"
    : null;
}

export interface HandshakeFailure {
  /** The key for rate-limiting the log line, from a small fixed set. */
  readonly kind: string;
  readonly why: string;
}

export function handshakeFailure(error: NodeJS.ErrnoException): HandshakeFailure | null {
  const { code = "", message } = error;
  if (!/^ERR_(?:SSL|TLS)_/.test(code)) return null;
  if (code === "ERR_SSL_HTTP_REQUEST") {
    const kind = "it sent plain HTTP, but this address requires TLS";
    return { kind, why: kind };
  }
  const kind = "TLS failed";
  const { reason = message } = error as { readonly reason?: string };
  const fault = tlsFaultOf(error);
  const what = fault?.kind === "refused" ? `it does not take this node's certificate: ${fault.why}` : reason;
  return { kind, why: `${kind}: ${what}` };
}

export function isTlsHandshake(error: Error): boolean {
  return (error as { readonly rawPacket?: Uint8Array }).rawPacket?.[0] === TLS_HANDSHAKE;
}
