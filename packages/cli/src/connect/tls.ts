import { readFileSync } from "node:fs";
import { request as requestInClear } from "node:http";
import type { ClientRequest, IncomingMessage, RequestOptions } from "node:http";
import type { SecureContext } from "node:tls";
import { parseEndpointList } from "@raftkv/client/endpoints";
import { PemError, wholeCertificates } from "@raftkv/node/files";
import { unescapeText } from "../input/arguments.js";
import type { Context } from "../context.js";
import { fileArgument } from "../input/directory-argument.js";
import { usageError } from "../errors.js";

/** Every command that talks to a cluster takes these arguments; see commands/options.ts. */
export interface TlsArguments {
  readonly endpoints: string | undefined;
  readonly cacert: string | undefined;
  readonly cert: string | undefined;
  /** `--key`; see key-option.ts. */
  readonly tlsKey: string | undefined;
}

/** The certificates with which nodes are reached over TLS, as PEM. */
export interface Tls {
  readonly ca?: Buffer;
  readonly cert?: Buffer;
  readonly key?: Buffer;
  readonly rejectUnauthorized?: boolean;
}

type World = Pick<Context, "cwd" | "env">;

/**
 * How nodes are to be reached; null: without TLS. That is wanted when an endpoint says `https://`, or an option or a variable names a
 * certificate; `http://` goes before a variable.
 * @throws {CliError} USAGE: what was said does not go together, or names a file that cannot be read.
 */
export function findTls(argv: TlsArguments, world: World): Tls | null {
  const endpoints =
    argv.endpoints === undefined ? (world.env["RAFTKV_ENDPOINTS"] ?? "") : unescapeText(argv.endpoints);
  const { saysTls, saysPlain } = parseEndpointList(endpoints);
  if (saysPlain) {
    if (saysTls) throw usageError(`the endpoints ${endpoints} must all be https://, or none`);
    if ([argv.cacert, argv.cert, argv.tlsKey].some((option) => option !== undefined))
      throw usageError(`--cacert, --cert and --key go with https://, and the endpoints are ${endpoints}`);
    return null;
  }
  const ca = pemOf("--cacert", argv.cacert, "RAFTKV_CACERT", "CERTIFICATE", world);
  const cert = pemOf("--cert", argv.cert, "RAFTKV_CERT", "CERTIFICATE", world);
  const key = pemOf("--key", argv.tlsKey, "RAFTKV_KEY", "PRIVATE KEY", world);
  if ((cert === null) !== (key === null))
    throw usageError("--cert and --key go together (RAFTKV_CERT, RAFTKV_KEY)");
  if (ca === null && cert === null && !saysTls) return null;
  return { ...(ca === null ? {} : { ca }), ...(cert === null || key === null ? {} : { cert, key }) };
}

/** As `findTls`, for a command that outlives its certificates. While a file is missing or half written, `last` counts. */
export function latestTls(argv: TlsArguments, world: World, last: Tls | null): Tls | null {
  try {
    return findTls(argv, world);
  } catch {
    return last;
  }
}

/** A flag goes before its variable, and an empty variable counts as none. */
function pemOf(
  option: string,
  typed: string | undefined,
  variable: string,
  kind: "CERTIFICATE" | "PRIVATE KEY",
  { cwd, env }: World,
): Buffer | null {
  const path = typed === undefined ? (env[variable]?.trim() ?? "") : unescapeText(typed);
  if (typed === undefined && path === "") return null;
  const setting = typed === undefined ? variable : option;
  // It may be a private key, and what is said here ends up in logs.
  if (path.includes("-----BEGIN "))
    throw usageError(`${setting} must be the name of a file, not what is in it`);
  const given = `${setting} is "${path}", but must be`;
  const file = fileArgument({ cwd, env }, setting, path);
  let pem: Buffer;
  try {
    pem = readFileSync(file);
  } catch (error) {
    const { code = "EIO" } = error as NodeJS.ErrnoException;
    throw usageError(`${given} a file that can be read, and that fails with ${code}`);
  }
  // `EC PRIVATE KEY` and `TRUSTED CERTIFICATE` are kinds of them.
  if (!new RegExp(`-----BEGIN (?:[A-Z0-9]+ )*${kind}-----`).test(pem.toString("latin1")))
    throw usageError(`${given} a file in PEM, with a line -----BEGIN ${kind}-----`);
  try {
    return kind === "CERTIFICATE" ? wholeCertificates(pem) : pem;
  } catch (error) {
    throw error instanceof PemError
      ? usageError(`${given} a certificate in PEM, or several: ${error.message}`)
      : error;
  }
}

/** As `request` of node:http. */
type StartRequest = (options: RequestOptions, answered: (response: IncomingMessage) => void) => ClientRequest;

/** How a node is asked over HTTP. @throws {CliError} USAGE: the files hold no certificates, or they do not go together. */
export async function requestOver(tls: Tls | null): Promise<StartRequest> {
  if (tls === null) return requestInClear;
  // Most commands need none of it.
  const { request } = await import("node:https");
  const { createSecureContext } = await import("node:tls");
  const { rejectUnauthorized = true, ...files } = tls;
  let secureContext: SecureContext;
  try {
    secureContext = createSecureContext({ ...files, minVersion: "TLSv1.2" });
  } catch (error) {
    throw usageError(`--cacert, --cert and --key cannot be used as they are: ${(error as Error).message}`);
  }
  const dial = { secureContext, rejectUnauthorized };
  return (options, answered) => request({ ...options, ...dial }, answered);
}

/** Says why there is no answer, in terms of what the user typed. */
export async function whyNoAnswer(error: NodeJS.ErrnoException, tls: Tls | null): Promise<string> {
  if (error.code === "ECONNREFUSED") return "nothing listens there";
  // The error for a name with several addresses has no message of its own.
  if (tls === null && error.code !== "ECONNRESET" && error.message !== "") return error.message;
  const { dialErrorOf } = await import("@raftkv/client");
  return inOptions(dialErrorOf(error, tls !== null).message);
}

/** Null when the answer is not about TLS. */
export async function whyNoTls(response: IncomingMessage): Promise<string | null> {
  if (response.statusCode !== 403) return null;
  const { tlsErrorOfAnswer } = await import("@raftkv/client");
  const error = tlsErrorOfAnswer(response);
  return error === null ? null : inOptions(error.message);
}

/** The client library speaks of its own options. */
export function inOptions(message: string): string {
  return message
    .replaceAll("tls.cert", "--cert")
    .replaceAll("tls.key", "--key")
    .replaceAll("tls.ca", "--cacert");
}
