// The one parser of endpoints, for `connect`, `--endpoints` and RAFTKV_ENDPOINTS. It imports nothing, so the command can
// judge its arguments without loading the client.

export interface AddressParts {
  /** An IPv6 address has no brackets here. */
  readonly host: string;
  readonly port: number;
}

/** What a text of endpoints says. The caller refuses what is wrong, in the words that suit its user. */
export interface EndpointList {
  /** Each address once, in the form of `normalAddress`, without its scheme. */
  readonly addresses: readonly string[];
  /** The first entry that is no address; null if all are. */
  readonly wrong: string | null;
  /** An entry begins with https:// or wss://. That asks for TLS to all nodes. */
  readonly saysTls: boolean;
  /** An entry begins with http:// or ws://. That rules TLS out. */
  readonly saysPlain: boolean;
}

/** A node speaks HTTP and WebSocket on the same port, so people name it either way. */
const SCHEME = /^(?:http|ws)(s?):\/\//i;

/** Takes `host:port` or `[ipv6]:port` apart. Returns null for anything else, and for a port outside 1 to 65535. */
export function splitAddress(text: string): AddressParts | null {
  // The URL parser also refuses what only looks like a name, such as `10.0.0.256`.
  if (!/^[^/?#@\\\s]+:\d{1,5}$/.test(text) || !URL.canParse(`http://${text}`)) return null;
  const port = Number(text.slice(text.lastIndexOf(":") + 1));
  return port < 1 ? null : { host: new URL(`http://${text}`).hostname.replaceAll(/^\[|\]$/g, ""), port };
}

/** Returns the address as it is compared and shown, or null if it is none. */
export function normalAddress(text: string): string | null {
  const parts = splitAddress(text);
  if (parts === null) return null;
  return parts.host.includes(":") ? `[${parts.host}]:${parts.port}` : `${parts.host}:${parts.port}`;
}

/**
 * Reads entries that commas or white space separate. Each may have a scheme in any case, a trailing slash, and the quotes
 * that an env file leaves on. Empty entries are skipped.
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
