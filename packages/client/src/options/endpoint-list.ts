// The endpoint parser for `connect`, `--endpoints` and RAFTKV_ENDPOINTS. It has no imports, so the CLI can validate its
// arguments without loading the client.

export interface AddressParts {
  /** The host, without the brackets of an IPv6 address. */
  readonly host: string;
  readonly port: number;
}

/** A parsed list of endpoints. The caller reports errors itself, in terms that suit its users. */
export interface EndpointList {
  /** The distinct addresses, normalized by `normalAddress` and without a scheme. */
  readonly addresses: readonly string[];
  /** The first invalid entry, or null. */
  readonly wrong: string | null;
  /** Whether an entry starts with https:// or wss://, which enables TLS for all nodes. */
  readonly saysTls: boolean;
  /** Whether an entry starts with http:// or ws://, which rules out TLS. */
  readonly saysPlain: boolean;
}

/** The files of a client's folder from `raftkv setup`. */
export const CLIENT_FILES = {
  endpoints: "endpoints",
  ca: "ca.pem",
  cert: "cert.pem",
  key: "key.pem",
} as const;

/** Returns the list in the text of such a folder's `endpoints`, without its comments. */
export const endpointsInFile = (text: string): string => text.replaceAll(/#.*/g, "").trim();

/** A node serves HTTP and WebSocket on the same port, so both schemes are accepted. */
const SCHEME = /^(?:http|ws)(s?):\/\//i;

/** Matches the zone of an IPv6 address, as in `[fe80::1%eth0]:7401`, which no URL or Host header may have. */
const ZONE = /%[\w.-]+(?=\]:)/;

/** Parses `host:port` or `[ipv6]:port`. Returns null for anything else, or if the port is not in 1 to 65535. */
export function splitAddress(text: string): AddressParts | null {
  const url = `http://${text.replace(ZONE, "")}`;
  // The URL parser also rejects malformed hosts such as `10.0.0.256`.
  if (!/^[^/?#@\\\s]+:\d{1,5}$/.test(text) || !URL.canParse(url)) return null;
  const port = Number(text.slice(text.lastIndexOf(":") + 1));
  const host = new URL(url).hostname.replaceAll(/^\[|\]$/g, "") + (ZONE.exec(text)?.[0] ?? "");
  return port < 1 ? null : { host, port };
}

export function normalAddress(text: string): string | null {
  const parts = splitAddress(text);
  if (parts === null) return null;
  return parts.host.includes(":") ? `[${parts.host}]:${parts.port}` : `${parts.host}:${parts.port}`;
}

/**
 * Parses entries separated by commas or white space, skipping empty ones. An entry may have a scheme in upper or lower
 * case, a trailing slash, and quotes left over from an env file.
 */
export function parseEndpointList(text: string): EndpointList {
  const addresses = new Set<string>();
  let wrong: string | null = null;
  let saysTls = false;
  let saysPlain = false;
  for (const quoted of text.replaceAll(/:\/\/\s+/g, "://").split(/[\s,]+/)) {
    const entry = quoted.replaceAll(/^["']|["']$/g, "");
    if (entry === "") continue;
    const scheme = SCHEME.exec(entry);
    if (scheme?.[1] === "") saysPlain = true;
    else if (scheme !== null) saysTls = true;
    const address = normalAddress(entry.replace(SCHEME, "").replace(/\/$/, ""));
    if (address === null) wrong ??= entry;
    else addresses.add(address);
  }
  return { addresses: [...addresses], wrong, saysTls, saysPlain };
}
