import { directoryPath } from "../given-path.js";
import type { Surroundings } from "../given-path.js";
import { ConfigurationError } from "../settings.js";
import type { Given } from "../settings.js";

export interface S3Address {
  readonly bucket: string;
  /** Has no slash at either end, and may be empty. */
  readonly prefix: string;
  readonly region: string | null;
  /** The origin of a provider other than Amazon. */
  readonly endpoint: string | null;
  readonly usesRole: boolean;
  /** Whether that provider wants the bucket in the host name, and not in the path. */
  readonly isInHost: boolean;
}

const FORM = "a directory, or s3://BUCKET/PREFIX";
const PARAMETERS = ["region", "endpoint", "credentials", "addressing"];
const BUCKET = /^(?!.*\.\.)(?!.*\d+\.\d+\.\d+\.\d+)[a-z\d][a-z\d.-]{1,61}[a-z\d]$/;
/** Providers disagree on how they encode other characters in a listing, and on what `.` and `..` mean. */
const PREFIX_PART = /^(?!\.\.?$)[\w.=-]+$/;
export const REGION = /^[a-z\d][a-z\d_-]*$/i;

/**
 * Returns a backup's location in its plain form: an absolute path, or an `s3://` URL without secrets. Members compare
 * their locations, so all spellings of one give the same text.
 * @throws {ConfigurationError} if it is neither. A refused URL is not echoed, because it may hold a secret.
 */
export function locationOf(given: Given, around: Surroundings = {}): string {
  // Env files and YAML may leave the quotes that a shell needs around `?` and `&`.
  const text = given.text.trim().replace(/^(["'])(.*)\1$/, "$2");
  if (/^s3:/i.test(text)) return urlOf(s3AddressOf(text, given.setting));
  if (/^file:\/\/\/[^%?#]*$/i.test(text))
    return directoryPath({ ...given, text: text.slice("file://".length) }, around);
  const scheme = /([a-z][a-z\d+]*):\/\//i.exec(text)?.[1]?.toLowerCase();
  if (scheme === undefined) return directoryPath(given, around);
  const hint = scheme.startsWith("http") ? `, with ?endpoint=${scheme}://HOST unless Amazon hosts it` : "";
  const stray = scheme === "s3" ? ", with nothing before s3://" : "";
  throw new ConfigurationError(given.setting, `${scheme}://…`, FORM + hint + stray);
}

type Refusal = (allowed: string) => Error;

/** @throws {ConfigurationError} */
export function s3AddressOf(text: string, setting = "--backup-to"): S3Address {
  const refusal: Refusal = (allowed) => new ConfigurationError(setting, "s3://…", allowed);
  if (text.includes("@"))
    throw refusal("free of credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY instead");
  const [, path, query = ""] = /^s3:\/\/([^?]*)(?:\?(.*))?$/is.exec(text) ?? [];
  if (path === undefined) throw refusal(FORM);
  const [bucket = "", ...rest] = path.split("/");
  if (!BUCKET.test(bucket))
    throw refusal(
      `${FORM}, where BUCKET has 3 to 63 lowercase letters, digits, dots and hyphens; a server goes in ?endpoint=https://HOST`,
    );
  const parts = rest.filter((part) => part !== "");
  if (!parts.every((part) => PREFIX_PART.test(part)))
    throw refusal(`${FORM}, where PREFIX has only letters, digits and / . _ = -`);
  return { bucket, prefix: parts.join("/"), ...parametersOf(query, refusal) };
}

function parametersOf(query: string, refusal: Refusal): Omit<S3Address, "bucket" | "prefix"> {
  const parameters = new URLSearchParams(query);
  if ([...parameters.keys()].some((name) => !PARAMETERS.includes(name) || parameters.getAll(name).length > 1))
    throw refusal(
      "a URL with no parameters but region, endpoint, credentials and addressing, each once and joined by &",
    );
  const region = parameters.get("region");
  if (region !== null && !REGION.test(region))
    throw refusal("a URL whose region is a name such as eu-west-1, and whose parameters are joined by &");
  const credentials = parameters.get("credentials");
  if (credentials !== null && credentials !== "role")
    throw refusal("a URL with credentials=role, or without credentials= if the AWS_* variables hold a key");
  const endpoint = parameters.get("endpoint");
  const origin = endpoint === null ? null : originOf(endpoint);
  if (endpoint !== null && origin === null)
    throw refusal("a URL whose endpoint is https://HOST or http://HOST, with an optional port and no path");
  const addressing = parameters.get("addressing");
  const hasHostName = origin !== null && /\/\/[^[]*[a-z]/.test(origin);
  if (addressing !== null && (addressing !== "host" || !hasHostName))
    throw refusal("a URL with addressing=host and an endpoint that has a host name, or without addressing=");
  return { region, endpoint: origin, usesRole: credentials !== null, isInHost: addressing !== null };
}

function originOf(text: string): string | null {
  if (!/^https?:\/\/[\w.:[\]-]+\/?$/i.test(text) || !URL.canParse(text)) return null;
  return new URL(text).origin;
}

function urlOf({ bucket, endpoint, isInHost, prefix, region, usesRole }: S3Address): string {
  const parameters: string[] = [];
  if (region !== null) parameters.push(`region=${region}`);
  if (endpoint !== null) parameters.push(`endpoint=${endpoint}`);
  if (usesRole) parameters.push("credentials=role");
  if (isInHost) parameters.push("addressing=host");
  const url = prefix === "" ? `s3://${bucket}` : `s3://${bucket}/${prefix}`;
  return parameters.length === 0 ? url : `${url}?${parameters.join("&")}`;
}

/** Returns the command that restores a node, from its location if it has one. A shell would split a URL at `&`. */
export function restoreCommand(location: string | undefined): string {
  if (location === undefined) return "raftkv snapshot restore FILE --config SETTINGS";
  const word = /^[\w/.:-]+$/.test(location) ? location : `'${location.replaceAll("'", "'\\''")}'`;
  return `raftkv backup restore ${word} --config SETTINGS`;
}
