import type { NodeOptions } from "@raftkv/node";
import { usageError } from "../base/errors.js";
import { findTls } from "../connect/tls.js";
import type { Tls } from "../connect/tls.js";
import type { Environment } from "./node-environment.js";

/** Empty TLS flags. `cluster start` has no such flags, so its TLS settings come only from environment variables. */
const NOTHING_TYPED = { endpoints: "", cacert: undefined, cert: undefined, tlsKey: undefined } as const;

/** Returns the TLS settings for probing the started nodes, or null. Throws USAGE if a client certificate is missing. */
export function tlsOfNodes({ clientCertificates }: NodeOptions, env: Environment): Tls | null {
  if (clientCertificates === null) return null;
  const tls = findTls(NOTHING_TYPED, { env, cwd: process.cwd() });
  if (clientCertificates.ca !== null && tls?.cert === undefined)
    throw usageError(
      "the nodes require a client certificate: set RAFTKV_CERT and RAFTKV_KEY for this command",
    );
  // The command recognizes its own nodes by the pid in their status, so it need not verify their certificates.
  return { ...tls, rejectUnauthorized: false };
}
