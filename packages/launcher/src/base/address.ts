// Addresses are passed around as `host:port` or `[ipv6]:port` strings, and split only to connect or listen.
import { splitAddress } from "@raftkv/client/endpoints";

export { normalAddress, splitAddress, type AddressParts } from "@raftkv/client/endpoints";

/** Checks for a wildcard address, which a node can listen on but clients cannot connect to. */
export function isWildcard(address: string): boolean {
  const host = splitAddress(address)?.host ?? "";
  return host === "0.0.0.0" || host === "::";
}

/** Checks for a loopback address, on which a node may listen without `--insecure` (C9). */
export function isLoopback(address: string): boolean {
  const host = splitAddress(address)?.host ?? "";
  return /^127(?:\.\d+){3}$/.test(host) || host === "::1" || host === "localhost";
}
