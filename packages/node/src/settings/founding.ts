import { formatHostPort, isLoopback } from "./host-port.js";
import type { NodeOptions } from "./node-options.js";
import { ConfigurationError } from "./settings.js";

/** Returns why these settings may not found a cluster, or null. They may still resume or join one (C9). */
export function whyNotFound(options: NodeOptions): ConfigurationError | null {
  const { clientCertificates, insecure, listenClient } = options;
  if (clientCertificates?.ca || insecure || isLoopback(listenClient.host)) return null;
  return new ConfigurationError(
    "--client-cert-auth",
    null,
    `anybody who reaches ${formatHostPort(listenClient)} could read and write the new cluster. ` +
      "Give it with --trusted-ca-file, or add --insecure to found an open cluster all the same",
  );
}
