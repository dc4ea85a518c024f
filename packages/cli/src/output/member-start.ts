import { isLoopback } from "../connect/address.js";
import type { Tls } from "../connect/tls.js";

/** Of a cluster that is reached over TLS the members talk over TLS as well, as far as can be known here. */
function certificateFlags({ cert }: Tls): readonly string[] {
  return [
    "--cert-file FILE --key-file FILE",
    // Whoever shows a certificate was asked for one: a new member that does not ask would let everybody in.
    ...(cert === undefined ? [] : ["--client-cert-auth --trusted-ca-file FILE"]),
    "--peer-cert-file FILE --peer-key-file FILE --peer-trusted-ca-file FILE",
  ];
}

/**
 * How a new member is started, as `member add` tells it. @param peer where the others reach it. @param tls how the cluster is reached; null:
 * without TLS.
 */
export function startLine(
  name: string,
  peer: string,
  { witness, tls = null }: { readonly witness: boolean; readonly tls?: Tls | null },
): string {
  const inClear = isLoopback(peer) ? [] : ["--insecure"];
  const flags = [...(witness ? ["--witness"] : []), ...(tls === null ? inClear : certificateFlags(tls))];
  return [
    `raftkv node start --name ${name} --join`,
    ...flags,
    `--listen-peer ${peer} --listen-client HOST:PORT --data-dir DIR`,
  ].join(" ");
}
