import type { IncomingMessage } from "node:http";
import { CLOSE_TRY_LATER, RaftKvError, isHangUp, tlsFaultOf, tlsFaultOfAnswer } from "@raftkv/protocol";
import type { TlsFault } from "@raftkv/protocol";

type HttpAnswer = Pick<IncomingMessage, "statusCode" | "statusMessage">;

/** The code of a WebSocket that ended without a closing frame (RFC 6455, §7.4.1). */
const CLOSE_ABNORMAL = 1006;

/** The node has said that it has too many clients. */
export class NoRoomError extends RaftKvError {
  constructor() {
    super("UNAVAILABLE", "the node has as many clients as it takes (--max-connections)");
  }
}

/** The node ended the connection and did not say why. */
export class HangUpError extends RaftKvError {
  constructor(message: string, cause?: unknown) {
    super("UNAVAILABLE", message, { cause });
  }
}

/** Says what is wrong and what helps, in terms of the options of `connect`. */
function inWords({ kind, why }: TlsFault): string {
  switch (kind) {
    case "untrusted":
      return `the node's certificate is not trusted: ${why}; tls.ca is the CA to trust, and the address must stand in the certificate`;
    case "refused":
      return `the node does not take the client's certificate: ${why}; tls.cert and tls.key are what the client shows`;
    case "plain":
      return "the node speaks no TLS: reach it without, or start it with --cert-file and --key-file";
  }
}

/** Node.js tries each address of a name such as `localhost`. If all fail, the reasons are inside an AggregateError with no message. */
function reasonOf(error: Error): string {
  const { errors, code } = error as { readonly errors?: unknown; readonly code?: string };
  const inner = Array.isArray(errors) ? (errors as readonly Error[]).map(reasonOf) : [];
  return [error.message, ...inner].filter((reason) => reason !== "").join(", ") || (code ?? error.name);
}

/** The runtime does not hand over the socket of an upgraded HTTP request, so no try will ever succeed. */
export function unfitRuntime(): RaftKvError {
  const { bun } = process.versions;
  const runtime = bun === undefined ? "this runtime" : `Bun ${bun}`;
  const message =
    `the client cannot run here: ${runtime} does not give it the socket of a WebSocket. ` +
    "Use Node.js, or Bun 1.5 or later with the client left out of any bundle";
  return new RaftKvError("UNSUPPORTED_VERSION", message);
}

/** Turns a socket's error into the client's. @param isSecure it was dialled over TLS. */
export function dialErrorOf(error: Error, isSecure: boolean): RaftKvError {
  const fault = tlsFaultOf(error);
  if (fault !== null) return tlsError(fault, error);
  const { code } = error as NodeJS.ErrnoException;
  if (code !== "ECONNRESET" && code !== "EPIPE" && !isHangUp(error))
    return new RaftKvError("UNAVAILABLE", reasonOf(error), { cause: error });
  // Node.js blames TLS for a connection that ends during its handshake, but a node that refuses TLS says why.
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

/** Turns the node's closing of a WebSocket into the client's error. */
export function closeErrorOf(code: number, reason: string): RaftKvError {
  if (code === CLOSE_TRY_LATER && reason.includes("too many clients")) return new NoRoomError();
  const message = `the connection was closed with ${code}${reason === "" ? "" : `: ${reason}`}`;
  return code === CLOSE_ABNORMAL ? new HangUpError(message) : new RaftKvError("UNAVAILABLE", message);
}

/** Turns an HTTP answer about TLS into an error; returns null for any other answer. */
export function tlsErrorOfAnswer({ statusCode = 0, statusMessage = "" }: HttpAnswer): RaftKvError | null {
  const fault = tlsFaultOfAnswer(statusCode, statusMessage);
  return fault === null ? null : tlsError(fault);
}

/** The server did not upgrade: it does not speak the client protocol, or not with this client. */
export function refusedUpgrade(answer: HttpAnswer): RaftKvError {
  const { statusCode = 0 } = answer;
  // The node agreed to the upgrade, and the runtime took that for an ordinary response.
  if (statusCode === 101 && process.versions["bun"] !== undefined) return unfitRuntime();
  if (statusCode === 503) return new NoRoomError();
  const why =
    statusCode === 421
      ? "it is a node's address for other nodes: clients have one of their own"
      : `no raftkv client address: HTTP ${statusCode}`;
  return tlsErrorOfAnswer(answer) ?? new RaftKvError("UNAVAILABLE", why);
}

function tlsError(fault: TlsFault, cause?: unknown): RaftKvError {
  return new RaftKvError("TLS_FAILED", inWords(fault), { cause });
}
