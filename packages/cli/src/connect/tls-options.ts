import { readFileSync } from "node:fs";
import { parseEndpointList } from "@raftkv/client/endpoints";
import { PemError, wholeCertificates } from "@raftkv/node/files";
import type { Tls } from "@raftkv/launcher";
import type { Context } from "@raftkv/base/command";
import { usageError } from "@raftkv/base/command";
import { fileArgument } from "../input/directory-argument.js";
import { CLIENT_DIR, clientFile } from "./client-folder.js";

export interface TlsArguments {
  readonly endpoints: string | undefined;
  readonly cacert: string | undefined;
  readonly cert: string | undefined;
  /** Users type this option as `--key` (see key-option.ts). */
  readonly tlsKey: string | undefined;
}

type World = Pick<Context, "cwd" | "env">;

/**
 * Returns the TLS settings, or null for plain connections. TLS is used if the endpoints start with `https://` or a
 * certificate is configured. An explicit `http://` overrides the environment variables.
 * @throws {CliError} USAGE if the options conflict or a file cannot be read.
 */
export function findTls(argv: TlsArguments, world: World): Tls | null {
  const endpoints = argv.endpoints ?? world.env["RAFTKV_ENDPOINTS"] ?? "";
  const { saysTls, saysPlain } = parseEndpointList(endpoints);
  if (saysPlain) {
    if (saysTls) throw usageError(`the endpoints ${endpoints} must not mix http:// and https://`);
    if ([argv.cacert, argv.cert, argv.tlsKey].some((option) => option !== undefined))
      throw usageError(`--cacert, --cert and --key require https://, but the endpoints are ${endpoints}`);
    return null;
  }
  const ca = pemOf("--cacert", argv.cacert, "RAFTKV_CACERT", "ca", world);
  const cert = pemOf("--cert", argv.cert, "RAFTKV_CERT", "cert", world);
  const key = pemOf("--key", argv.tlsKey, "RAFTKV_KEY", "key", world);
  if ((cert === null) !== (key === null))
    throw usageError("--cert and --key must be given together (RAFTKV_CERT, RAFTKV_KEY)");
  if (ca === null && cert === null && !saysTls) return null;
  return { ...(ca === null ? {} : { ca }), ...(cert === null || key === null ? {} : { cert, key }) };
}

/** Rereads the certificates for a long-running command. Returns `last` while a file is missing or incomplete. */
export function latestTls(argv: TlsArguments, world: World, last: Tls | null): Tls | null {
  try {
    return findTls(argv, world);
  } catch {
    return last;
  }
}

/** Reads the PEM file named by a flag, by its variable, or else by the client folder. An empty variable counts as unset. */
function pemOf(
  option: string,
  flagValue: string | undefined,
  variable: string,
  role: "ca" | "cert" | "key",
  { cwd, env }: World,
): Buffer | null {
  const explicitPath = flagValue ?? env[variable]?.trim() ?? "";
  const isExplicit = flagValue !== undefined || explicitPath !== "";
  const path = isExplicit ? explicitPath : clientFile({ cwd, env }, role);
  if (path === null) return null;
  const setting = isExplicit ? (flagValue === undefined ? variable : option) : `a file of ${CLIENT_DIR}`;
  const kind = role === "key" ? "PRIVATE KEY" : "CERTIFICATE";
  // The value may be a private key, so it must not be echoed in an error message.
  if (path.includes("-----BEGIN "))
    throw usageError(`${setting} must be the name of a file, not its contents`);
  const mustBe = `${setting} is "${path}", but must be`;
  const file = fileArgument({ cwd }, setting, path);
  let pem: Buffer;
  try {
    pem = readFileSync(file);
  } catch (error) {
    const { code = "EIO" } = error as NodeJS.ErrnoException;
    throw usageError(`${mustBe} a readable file (${code})`);
  }
  // The pattern also accepts variants such as `EC PRIVATE KEY` and `TRUSTED CERTIFICATE`.
  if (!new RegExp(`-----BEGIN (?:[A-Z0-9]+ )*${kind}-----`).test(pem.toString("latin1")))
    throw usageError(`${mustBe} a file in PEM, with a line -----BEGIN ${kind}-----`);
  try {
    return kind === "CERTIFICATE" ? wholeCertificates(pem) : pem;
  } catch (error) {
    throw error instanceof PemError
      ? usageError(`${mustBe} a certificate in PEM, or several: ${error.message}`)
      : error;
  }
}
