import type { OutgoingHttpHeaders, ServerResponse } from "node:http";

/** The page may load only its own files, may build no markup from text, and may not be framed. */
const POLICY = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "img-src 'self'",
  "connect-src 'self'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
  "require-trusted-types-for 'script'",
].join("; ");

export const GUARD_HEADERS: OutgoingHttpHeaders = {
  "content-security-policy": POLICY,
  "cross-origin-resource-policy": "same-origin",
  "referrer-policy": "same-origin",
  "x-content-type-options": "nosniff",
  "x-frame-options": "DENY",
};

const STATUSES: Readonly<Record<string, number>> = {
  UNAUTHENTICATED: 401,
  LOGIN_FAILED: 401,
  PERMISSION_DENIED: 403,
  FOREIGN_ORIGIN: 403,
  READ_ONLY: 403,
  UNKNOWN_HOST: 403,
  NOT_FOUND: 404,
  TOO_LARGE: 413,
  INTERNAL: 500,
  OUTCOME_UNKNOWN: 503,
  OVERLOADED: 503,
  QUOTA_EXCEEDED: 403,
  TIMEOUT: 503,
  UNAVAILABLE: 503,
};

/** An expected failure of a request. The page shows the message and matches on the code. */
export class Refusal extends Error {
  readonly code: string;

  constructor(code: string, message: string) {
    super(message);
    this.code = code;
  }

  static of({ code, message }: { readonly code: string; readonly message: string }): Refusal {
    return new Refusal(code, message);
  }
}

export function sendJson(response: ServerResponse, status: number, body: unknown): void {
  const text = JSON.stringify(body);
  response.writeHead(status, {
    ...GUARD_HEADERS,
    "cache-control": "no-store",
    "content-length": Buffer.byteLength(text),
    "content-type": "application/json",
  });
  response.end(text);
}

/** The message of any other error stays in the node's log, because it may contain stored keys (A3). */
export function sendRefusal(response: ServerResponse, error: unknown): void {
  const { code, message } =
    error instanceof Refusal ? error : new Refusal("INTERNAL", "the console failed: see the node's log");
  sendJson(response, STATUSES[code] ?? 400, { code, error: message });
}
