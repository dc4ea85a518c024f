import type { RaftKvError } from "@raftkv/protocol";
import { invalid } from "../base/invalid.js";
import { parseEndpointList } from "./endpoint-list.js";
import { toSecureDial } from "./tls-options.js";
import type { SecureDial, TlsOptions } from "./tls-options.js";

/** Validates the `endpoints` and `tls` options together, because an endpoint's scheme can also turn TLS on or off. */
export function toDialSettings(
  endpoints: unknown,
  tls: TlsOptions | (() => TlsOptions) | null,
): { readonly endpoints: readonly string[]; readonly secureDial: (() => SecureDial) | null } {
  const entries: readonly unknown[] = Array.isArray(endpoints)
    ? endpoints
    : typeof endpoints === "string"
      ? [endpoints]
      : [];
  for (const entry of entries) if (typeof entry !== "string") throw noEndpoint(entry);
  // This check comes first because the other errors quote the endpoint, which may contain a password.
  if (entries.join().includes("@"))
    throw invalid("an endpoint has an @: pass credentials in the user and password options");
  const { addresses, wrong, saysTls, saysPlain } = parseEndpointList(entries.join(","));
  if (wrong !== null) throw noEndpoint(wrong);
  if (addresses.length === 0) {
    throw invalid(
      'endpoints: an array of at least one host:port is expected, as in connect({ endpoints: ["127.0.0.1:7401"] })',
    );
  }
  if (saysPlain && saysTls) throw invalid(`the endpoints ${entries.join(",")} must all be https://, or none`);
  if (saysPlain && tls !== null)
    throw invalid(`tls cannot be combined with http:// or ws://, but the endpoints are ${entries.join(",")}`);
  return { endpoints: addresses, secureDial: saysTls || tls !== null ? toSecureDial(tls ?? {}) : null };
}

function noEndpoint(entry: unknown): RaftKvError {
  const wanted =
    "host:port or [ipv6]:port with a port of 1 to 65535 is expected, with https:// in front for TLS";
  return invalid(`endpoint ${JSON.stringify(entry)}: ${wanted}`);
}
