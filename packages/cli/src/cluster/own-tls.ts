import type { NodeOptions } from "@raftkv/node";
import { usageError } from "../errors.js";
import { findTls } from "../connect/tls.js";
import type { Tls } from "../connect/tls.js";
import type { Environment } from "./node-environment.js";

/** This command line has no options for it: all that is said stands in variables, as for the nodes. */
const NOTHING_TYPED = { endpoints: "", cacert: undefined, cert: undefined, tlsKey: undefined } as const;

/**
 * How the nodes that this command starts are asked whether they serve; null: without TLS.
 * @throws {CliError} USAGE: they take nobody without a certificate, and there is none to show.
 */
export function tlsOfNodes({ clientCertificates }: NodeOptions, env: Environment): Tls | null {
  if (clientCertificates === null) return null;
  const tls = findTls(NOTHING_TYPED, { env, cwd: process.cwd() });
  if (clientCertificates.ca !== null && tls?.cert === undefined)
    throw usageError(
      "the nodes take clients with a certificate only, and this command is one: RAFTKV_CERT and RAFTKV_KEY name its own",
    );
  // Each says which process it is: that makes it ours, whatever certificate it shows.
  return { ...tls, rejectUnauthorized: false };
}
