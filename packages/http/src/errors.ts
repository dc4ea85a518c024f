import { RaftKvError } from "@raftkv/client";
import type { Reply, ReplyHeaders } from "./exchange.js";

/** An error that is sent to the HTTP client, with its message. */
export class HttpError extends Error {
  override readonly name = "HttpError";
  readonly status: number;
  readonly code: string;
  readonly headers: ReplyHeaders;

  constructor(status: number, code: string, message: string, headers: ReplyHeaders = {}) {
    super(message);
    this.status = status;
    this.code = code;
    this.headers = headers;
  }
}

export function badRequest(message: string): HttpError {
  return new HttpError(400, "INVALID_ARGUMENT", message);
}

export function notFound(): HttpError {
  return new HttpError(404, "STREAM_NOT_FOUND", "no stream exists at this path");
}

/** The status 503 promises that the request had no effect, so clients repeat it. */
export function unavailable(code = "UNAVAILABLE", retryAfterMs: number | null = null): HttpError {
  const headers = { "retry-after": String(Math.max(1, Math.ceil((retryAfterMs ?? 0) / 1000))) };
  return new HttpError(503, code, "the request had no effect: try again", headers);
}

export function warn(what: string, error: unknown): void {
  process.emitWarning(`${what}: ${String(error)}`, { code: "RAFTKV_HTTP_STREAMS" });
}

/**
 * Translates an error, or returns null for one that needs an operator.
 * The cluster's own messages are not passed on, because they can name its addresses and keys.
 */
function expectedError(error: unknown): HttpError | null {
  if (error instanceof HttpError) return error;
  if (error instanceof RaftKvError) {
    const { code, limit, retryable, retryAfterMs } = error;
    if (code === "OUTCOME_UNKNOWN")
      return new HttpError(504, code, "the write may or may not have been applied");
    if (retryable || code === "CLOSED" || code === "NOT_UPGRADED") return unavailable(code, retryAfterMs);
    if (code === "STREAM_NOT_FOUND") return notFound();
    if (code === "STREAM_TRIMMED")
      return new HttpError(410, code, "the data at this offset has been trimmed");
    if (code === "QUOTA_EXCEEDED")
      return new HttpError(403, code, "the request exceeds a quota, which `raftkv quota list` shows");
    if (code === "TOO_LARGE") return new HttpError(413, code, `the request exceeds a limit of ${limit}`);
  }
  return null;
}

export function warnIfUnexpected(error: unknown): void {
  if (expectedError(error) === null) warn("a request for a stream failed", error);
}

export function errorReply(error: unknown): Reply {
  warnIfUnexpected(error);
  const cause = error instanceof RaftKvError ? error.code : "INTERNAL";
  const { code, headers, message, status } =
    expectedError(error) ?? new HttpError(500, cause, "the request failed: see the server's warnings");
  const body = Buffer.from(`${JSON.stringify({ error: { code, message } })}\n`);
  return { status, headers: { ...headers, "content-type": "application/json" }, body };
}
