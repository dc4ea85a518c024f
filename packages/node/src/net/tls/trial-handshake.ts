import { once } from "node:events";
import { duplexPair } from "node:stream";
import { connect, createServer } from "node:tls";
import type { SecureContextOptions, TLSSocket } from "node:tls";
import { withPartialChains } from "../../settings/tls/certificates.js";
import { certificateFault } from "./who-connects.js";

/** The code of a certificate whose chain is trusted, but which is for another host. */
export const WRONG_HOST = "ERR_TLS_CERT_ALTNAME_INVALID";

/**
 * Connects two members that both have these files, in memory, and returns why one refuses the other, or null.
 * The reason is `WRONG_HOST` only if nothing else is wrong.
 */
export function refusalOf(options: SecureContextOptions, host: string): Promise<string | null> {
  const [near, far] = duplexPair();
  // Both sides finish the handshake whatever they think of the other, so that each can be asked.
  const lenient = { ...options, rejectUnauthorized: false };
  return new Promise<string | null>((resolve) => {
    const fail = ({ code, message }: NodeJS.ErrnoException): void => resolve(code ?? message);
    const dialler = connect({ ...lenient, host, socket: near }).on("error", fail);
    const server = withPartialChains(createServer({ ...lenient, requestCert: true }), options);
    server.on("tlsClientError", fail);
    const judge = (accepted: TLSSocket): string | null =>
      certificateFault(accepted, "members") ??
      (dialler.authorized ? null : String(dialler.authorizationError));
    const finished = Promise.all([once(server, "secureConnection"), once(dialler, "secureConnect")]);
    finished.then(([[accepted]]) => resolve(judge(accepted as TLSSocket)), fail);
    server.emit("connection", far);
  }).finally(() => [near, far].map((end) => end.destroy()));
}
