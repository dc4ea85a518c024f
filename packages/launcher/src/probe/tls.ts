import { request as requestInClear } from "node:http";
import type { ClientRequest, IncomingMessage, RequestOptions } from "node:http";
import type { SecureContext } from "node:tls";
import { trusting } from "@raftkv/node/files";
import { usageError } from "@raftkv/base/command";

/** The TLS settings for connecting to nodes. The buffers are PEM. */
export interface Tls {
  readonly ca?: Buffer;
  readonly cert?: Buffer;
  readonly key?: Buffer;
  readonly rejectUnauthorized?: boolean;
}

type StartRequest = (options: RequestOptions, answered: (response: IncomingMessage) => void) => ClientRequest;

/** Returns the HTTP or HTTPS request function. @throws {CliError} USAGE if the PEM files are invalid or mismatched. */
export async function requestOver(tls: Tls | null): Promise<StartRequest> {
  if (tls === null) return requestInClear;
  // The TLS modules are loaded lazily, because most commands do not need them.
  const { request } = await import("node:https");
  const { createSecureContext } = await import("node:tls");
  const { rejectUnauthorized = true, ...files } = tls;
  let secureContext: SecureContext;
  try {
    secureContext = createSecureContext({
      ...files,
      ...(files.ca && trusting(files.ca)),
      minVersion: "TLSv1.2",
    });
  } catch (error) {
    throw usageError(`--cacert, --cert and --key cannot be used: ${(error as Error).message}`);
  }
  const dial = { secureContext, rejectUnauthorized };
  return (options, answered) => request({ ...options, ...dial }, answered);
}

export async function whyNoAnswer(error: NodeJS.ErrnoException, tls: Tls | null): Promise<string> {
  if (error.code === "ECONNREFUSED") return "nothing listens there";
  // Without TLS, the error's own message is usually clear. Two errors still need `dialErrorOf` to explain them: a
  // connection reset, and the error without a message that Node.js raises when a host has several addresses.
  if (tls === null && error.code !== "ECONNRESET" && error.message !== "") return error.message;
  const { dialErrorOf } = await import("@raftkv/client/internal");
  return inOptions(dialErrorOf(error, tls !== null).message);
}

/** Describes a response that rejects the connection's TLS setup. Returns null for any other response. */
export async function whyNoTls(response: IncomingMessage): Promise<string | null> {
  if (response.statusCode !== 403) return null;
  const { tlsErrorOfAnswer } = await import("@raftkv/client/internal");
  const error = tlsErrorOfAnswer(response);
  return error === null ? null : inOptions(error.message);
}

/** Replaces the client library's names of the TLS options with the command's flags. */
export function inOptions(message: string): string {
  return message
    .replaceAll("tls.cert", "--cert")
    .replaceAll("tls.key", "--key")
    .replaceAll("tls.ca", "--cacert");
}
