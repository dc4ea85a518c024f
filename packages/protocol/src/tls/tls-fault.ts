/** How the reason phrase of the 403 begins that those get who have shown no certificate of the CA; behind it stands why. */
export const CERTIFICATE_REFUSED = "Certificate Refused: ";

/** Why TLS with another process does not come about, as far as the one that dials can know. */
export interface TlsFault {
  /**
   * `untrusted`: the other one's certificate is not taken here; `refused`: this one's is not taken there; `plain`: the other one speaks
   * no TLS.
   */
  readonly kind: "untrusted" | "refused" | "plain";
  /** What is wrong with the certificate; empty where it is not about one. */
  readonly why: string;
}

/** Codes of Node.js for a certificate that does not hold, by OpenSSL's word or for its names. */
const UNTRUSTED =
  /^(?:UNABLE_TO_|CERT_|CRL_|SELF_SIGNED_|DEPTH_ZERO_|INVALID_(?:CA|PURPOSE)$|PATH_LENGTH_|ERR_TLS_CERT_)/;
/** The other end's word: `tlsv13 alert certificate required`, `tlsv1 alert unknown ca`, `sslv3 alert bad certificate`. */
const REFUSED = / alert ((?:[a-z]+ )*(?:certificate|unknown ca)(?: [a-z]+)*)/i;
/** What OpenSSL makes of bytes that are no TLS. The code is that of the write which found out (EPROTO), or a name for this. */
const PLAIN = /wrong version number|packet length too long/i;

/** Null when the error is about something else. */
export function tlsFaultOf(error: Error): TlsFault | null {
  const { code } = error as { readonly code?: unknown };
  if (typeof code === "string" && UNTRUSTED.test(code))
    return { kind: "untrusted", why: `${error.message} (${code})` };
  const why = REFUSED.exec(error.message)?.[1];
  if (why !== undefined) return { kind: "refused", why };
  return PLAIN.test(error.message) ? { kind: "plain", why: "" } : null;
}

/** The same of what was answered over HTTP; null when the answer is about something else. */
export function tlsFaultOfAnswer(status: number, reason: string): TlsFault | null {
  const isRefusal = status === 403 && reason.startsWith(CERTIFICATE_REFUSED);
  return isRefusal ? { kind: "refused", why: reason.slice(CERTIFICATE_REFUSED.length) } : null;
}

/**
 * Whether the other end closed the connection without an answer to what it was asked over HTTP. One that speaks TLS only does so to whoever does
 * not; but so does one that goes down in that moment.
 */
export function isHangUp(error: Error): boolean {
  return error.message === "socket hang up";
}
