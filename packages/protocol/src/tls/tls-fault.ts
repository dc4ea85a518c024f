import { WORDING } from "../wording.js";

/** The start of the 403 reason phrase with which a node rejects a client certificate. An explanation follows. */
export const CERTIFICATE_REFUSED = WORDING.certificateRefused;

/** The reason why a TLS connection failed, as seen by the dialing side. */
export interface TlsFault {
  /** `untrusted`: we reject the peer's certificate. `refused`: the peer rejects ours. `plain`: the peer has no TLS. */
  readonly kind: "untrusted" | "refused" | "plain";
  /** The problem with the certificate, or an empty string for `plain`. */
  readonly why: string;
}

/**
 * The Node.js error codes for a certificate that fails OpenSSL's verification or the host name check. `UNSPECIFIED`
 * stands for the faults without a code of their own, such as a violated name constraint.
 */
const UNTRUSTED =
  /^(?:UNABLE_TO_|CERT_|CRL_|SELF_SIGNED_|DEPTH_ZERO_|INVALID_(?:CA|PURPOSE)$|PATH_LENGTH_|UNSPECIFIED$|ERR_TLS_CERT_)/;
/** The peer's alerts: `tlsv13 alert certificate required`, `tlsv1 alert unknown ca`, `sslv3 alert bad certificate`. */
const REFUSED = / alert ((?:[a-z]+ )*(?:certificate|unknown ca)(?: [a-z]+)*)/i;
/** OpenSSL's messages for data that is not TLS. The error code is often just EPROTO, so the message is matched. */
const PLAIN = /wrong version number|packet length too long/i;

/** Adds the remedy to OpenSSL's code for a chain that reaches an intermediate in the CA file, but not its root. */
export function explained(code: string): string {
  if (code !== "UNABLE_TO_GET_ISSUER_CERT") return code;
  return `${code}: a CA file that has a root needs the root of each of its intermediates too`;
}

/** Classifies a socket error. Returns null if it is unrelated to TLS. */
export function tlsFaultOf(error: Error): TlsFault | null {
  const { code } = error as { readonly code?: unknown };
  if (typeof code === "string" && UNTRUSTED.test(code))
    return { kind: "untrusted", why: `${error.message} (${explained(code)})` };
  const why = REFUSED.exec(error.message)?.[1];
  if (why !== undefined) return { kind: "refused", why };
  return PLAIN.test(error.message) ? { kind: "plain", why: "" } : null;
}

/** Classifies an HTTP response. Returns null if it is unrelated to TLS. */
export function tlsFaultOfAnswer(status: number, reason: string): TlsFault | null {
  const isRefusal = status === 403 && reason.startsWith(WORDING.certificateRefused);
  return isRefusal ? { kind: "refused", why: reason.slice(CERTIFICATE_REFUSED.length) } : null;
}

/**
 * Returns whether the peer closed the connection without answering an HTTP request. A TLS-only server does this to a
 * plaintext client, but so does a server that is shutting down.
 */
export function isHangUp(error: Error): boolean {
  return error.message === "socket hang up";
}
