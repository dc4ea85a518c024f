import { isIP } from "node:net";

/** A network address. An IPv6 host has no brackets here. */
export interface HostPort {
  /** A host name or an IP address. */
  readonly host: string;
  /** The TCP port. */
  readonly port: number;
}

const HOST_NAME =
  /^(?=.{1,253}$)[a-z0-9_](?:[a-z0-9_-]*[a-z0-9_])?(?:\.[a-z0-9_](?:[a-z0-9_-]*[a-z0-9_])?)*\.?$/i;

export const HOST_PORT_ALLOWED = "HOST:PORT with a port from 1 to 65535, as in 127.0.0.1:7401 or [::1]:7401";

/** Parses `host:port` or `[ipv6]:port`. Returns null for anything else. */
export function parseHostPort(text: string): HostPort | null {
  const match = /^(?:\[(?<ipv6>[^\]]+)\]|(?<host>[^:[\]]+)):(?<port>\d{1,5})$/.exec(text.trim());
  if (match?.groups === undefined) return null;
  const { ipv6, host, port } = match.groups;
  const number = Number(port);
  if (number < 1 || number > 65_535) return null;
  if (ipv6 !== undefined) return isIP(ipv6) === 6 ? { host: ipv6, port: number } : null;
  if (host === undefined) return null;
  // A host of only digits and dots must be a valid IPv4 address, so 300.1.1.1 is rejected.
  const valid = /^[\d.]+$/.test(host) ? isIP(host) === 4 : HOST_NAME.test(host);
  // Clients connect by URL, and some host names, such as `raftkv.1`, are not valid in a URL.
  return valid && URL.canParse(`ws://${host}:${number}`) ? { host, port: number } : null;
}

export function formatHostPort({ host, port }: HostPort): string {
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}

/** Checks for a loopback address (C9). The only host name that counts is `localhost`. */
export function isLoopback(host: string): boolean {
  if (isIP(host) === 4) return host.startsWith("127.");
  return host === "::1" || host.toLowerCase() === "localhost";
}

/** Checks for a wildcard address, which a node can listen on but others cannot connect to. */
export function isWildcard(host: string): boolean {
  return host === "0.0.0.0" || (isIP(host) === 6 && /^[0:]+$/.test(host));
}

/** Returns the host names in a list, whose entries may also be pasted URLs. Returns null if an entry names no host. */
export function parseHostNames(text: string): string[] | null {
  const entries = text.split(/[\s,]+/).filter((entry) => entry !== "");
  const urls = entries.map((entry) => (entry.includes("://") ? entry : `http://${entry}`));
  if (!urls.every((url) => URL.canParse(url) && !url.includes("*"))) return null;
  return urls.map((url) => new URL(url).hostname);
}
