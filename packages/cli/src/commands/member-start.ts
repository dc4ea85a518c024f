import { isLoopback } from "@raftkv/launcher";
import type { Tls } from "@raftkv/launcher";

/** Returns the TLS flags for a new member. A cluster that uses TLS for clients is assumed to use it for peers too. */
function certificateFlags({ cert }: Tls): readonly string[] {
  return [
    "--cert-file FILE --key-file FILE",
    // A client certificate suggests that the cluster requires one, so the new member should require it too.
    ...(cert === undefined ? [] : ["--client-cert-auth --trusted-ca-file FILE"]),
    "--peer-cert-file FILE --peer-key-file FILE --peer-trusted-ca-file FILE",
  ];
}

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
