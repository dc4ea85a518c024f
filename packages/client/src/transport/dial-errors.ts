import type { IncomingMessage } from "node:http";
import {
  CLOSE_TRY_LATER,
  RaftKvError,
  WORDING,
  isHangUp,
  tlsFaultOf,
  tlsFaultOfAnswer,
} from "@raftkv/protocol";
import type { TlsFault } from "@raftkv/protocol";

type HttpAnswer = Pick<IncomingMessage, "statusCode" | "statusMessage">;

/** The close code of a WebSocket that ended without a close frame (RFC 6455, §7.4.1). */
const CLOSE_ABNORMAL = 1006;

export class TooManyClientsError extends RaftKvError {
  constructor() {
    super("UNAVAILABLE", "the node has reached its limit of clients (--max-connections)");
  }
}

/** The node closed the connection without giving a reason. */
export class HangUpError extends RaftKvError {
  constructor(message: string, cause?: unknown) {
    super("UNAVAILABLE", message, { cause });
  }
}

/** Describes a TLS failure and its fix in terms of the options of `connect`. */
function inWords({ kind, why }: TlsFault): string {
  switch (kind) {
    case "untrusted":
      // Node.js checks the address only after it has accepted the CA.
      return why.includes("ERR_TLS_CERT_ALTNAME_INVALID")
        ? `the node's certificate is not trusted: ${why}; connect to an address that it lists, or issue one that lists this address (raftkv setup --extra-hosts)`
        : `the node's certificate is not trusted: ${why}; set tls.ca to the CA that signed it, and check that it lists this address`;
    case "refused":
      return `the node rejects the client's certificate: ${why}; check tls.cert and tls.key, and that this is not its peer port`;
    case "plain":
      return "the node speaks no TLS: connect without TLS, or start it with --cert-file and --key-file";
  }
}

/**
 * Returns an error's message. If every address of a host name fails, Node.js throws an AggregateError that has no
 * message of its own, so the messages of the inner errors are used.
 */
function reasonOf(error: Error): string {
  const { errors, code } = error as { readonly errors?: unknown; readonly code?: string };
  const inner = Array.isArray(errors) ? (errors as readonly Error[]).map(reasonOf) : [];
  return [error.message, ...inner].filter((reason) => reason !== "").join(", ") || (code ?? error.name);
}

/** Returns the permanent error for a runtime that does not expose the socket of an upgraded HTTP request. */
export function unfitRuntime(): RaftKvError {
  const { bun } = process.versions;
  const runtime = bun === undefined ? "this runtime" : `Bun ${bun}`;
  const message =
    `the client cannot run here: ${runtime} does not give it the socket of a WebSocket. ` +
    "Use Node.js, or Bun 1.5 or later with the client left out of any bundle";
  return new RaftKvError("UNSUPPORTED_VERSION", message);
}

export function dialErrorOf(error: Error, isSecure: boolean): RaftKvError {
  const fault = tlsFaultOf(error);
  if (fault !== null) return tlsError(fault, error);
  const { code } = error as NodeJS.ErrnoException;
  if (code !== "ECONNRESET" && code !== "EPIPE" && !isHangUp(error))
    return new RaftKvError("UNAVAILABLE", reasonOf(error), { cause: error });
  // Node.js blames TLS for any disconnect during the handshake, so its message is replaced. A real TLS rejection
  // carries a reason, and was handled above.
  if (isSecure)
    return new HangUpError(
      `the node hung up (${code}): it may have too many clients, or be going down`,
      error,
    );
  const hint = isHangUp(error)
    ? ": if it speaks TLS only, give tls.ca, or https:// in front of its address"
    : "";
  return new HangUpError(`${reasonOf(error)}${hint}`, error);
}

export function closeErrorOf(code: number, reason: string): RaftKvError {
  if (code === CLOSE_TRY_LATER && reason.includes(WORDING.tooManyClients)) return new TooManyClientsError();
  const message = `the connection was closed with ${code}${reason === "" ? "" : `: ${reason}`}`;
  return code === CLOSE_ABNORMAL ? new HangUpError(message) : new RaftKvError("UNAVAILABLE", message);
}

/** Converts an HTTP response about TLS into an error. Returns null for any other response. */
export function tlsErrorOfAnswer({ statusCode = 0, statusMessage = "" }: HttpAnswer): RaftKvError | null {
  const fault = tlsFaultOfAnswer(statusCode, statusMessage);
  return fault === null ? null : tlsError(fault);
}

export function refusedUpgrade(answer: HttpAnswer, isRelayed: boolean): RaftKvError {
  const { statusCode = 0 } = answer;
  // The node accepted the upgrade, but the runtime treated that as an ordinary response.
  if (statusCode === 101 && process.versions["bun"] !== undefined) return unfitRuntime();
  if (statusCode === 503) return new TooManyClientsError();
  if (statusCode === 410 || (isRelayed && statusCode === 502))
    return new RaftKvError("UNAVAILABLE", answer.statusMessage ?? "");
  const why =
    statusCode === 421
      ? "this is the node's peer address: use its client address"
      : `no raftkv client address: HTTP ${statusCode}`;
  return tlsErrorOfAnswer(answer) ?? new RaftKvError("UNAVAILABLE", why);
}

function tlsError(fault: TlsFault, cause?: unknown): RaftKvError {
  return new RaftKvError("TLS_FAILED", inWords(fault), { cause });
}
