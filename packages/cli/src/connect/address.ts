// An address is a text, `host:port` or `[ipv6]:port`. Only code that dials or listens takes it apart.
import { splitAddress } from "@raftkv/client/endpoints";

export { normalAddress, splitAddress, type AddressParts } from "@raftkv/client/endpoints";

/** Whether it stands for every address of a machine: a node may listen there, and nobody can connect to it. */
export function isWildcard(address: string): boolean {
  const host = splitAddress(address)?.host ?? "";
  return host === "0.0.0.0" || host === "::";
}

/** Whether nobody but this machine can reach it: a node may listen there without `--insecure` (C9). */
export function isLoopback(address: string): boolean {
  const host = splitAddress(address)?.host ?? "";
  return /^127(?:\.\d+){3}$/.test(host) || host === "::1" || host === "localhost";
}
