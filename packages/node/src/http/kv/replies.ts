import type { OutgoingHttpHeaders } from "node:http";
import type { ReplyFacts } from "@raftkv/protocol";

export interface Reply {
  readonly status: number;
  readonly headers: OutgoingHttpHeaders;
  readonly body: Uint8Array;
}

/** Any other code is sent as 503. Only 504 leaves it open whether a write has taken effect (C1). */
const STATUSES: Readonly<Record<string, number>> = {
  INVALID_ARGUMENT: 400,
  RESERVED_KEY: 400,
  FUTURE_REVISION: 400,
  UNAUTHENTICATED: 401,
  LOGIN_FAILED: 401,
  PERMISSION_DENIED: 403,
  FOREIGN_ORIGIN: 403,
  UNKNOWN_HOST: 403,
  ROUTE_CLOSED: 403,
  KEY_NOT_FOUND: 404,
  METHOD_NOT_ALLOWED: 405,
  NOT_UPGRADED: 409,
  WRONG_ROUTE: 409,
  COMPACTED: 410,
  PRECONDITION_FAILED: 412,
  TOO_LARGE: 413,
  OUTCOME_UNKNOWN: 504,
  NO_SPACE: 507,
  QUOTA_EXCEEDED: 403,
};

const HEADERS: Readonly<Record<number, OutgoingHttpHeaders>> = {
  401: { "www-authenticate": 'Basic realm="raftkv", charset="UTF-8"' },
  405: { allow: "GET, HEAD, PUT, DELETE" },
  503: { "retry-after": "1" },
};

/** An expected failure of a request. */
export class Refusal extends Error {
  readonly reply: Reply;

  constructor({ code, message, retryAfterMs }: ReplyFacts & { code: string; message: string }) {
    super(message);
    const status = STATUSES[code] ?? 503;
    const wait = retryAfterMs ? { "retry-after": String(Math.ceil(retryAfterMs / 1000)) } : {};
    this.reply = jsonReply(status, { code, error: message }, { ...wait, ...HEADERS[status] });
  }
}

export const NOT_FOUND = new Refusal({
  code: "KEY_NOT_FOUND",
  message: "there is no such key; GET with ?prefix lists those that begin so",
}).reply;
export const PRECONDITION_FAILED = new Refusal({
  code: "PRECONDITION_FAILED",
  message: "the key is not as If-Match or If-None-Match demands, and was not changed: read it again",
}).reply;

export const invalid = (message: string): Refusal => new Refusal({ code: "INVALID_ARGUMENT", message });

export function jsonReply(status: number, json: object, headers: OutgoingHttpHeaders = {}): Reply {
  const body = Buffer.from(`${JSON.stringify(json)}\n`);
  return { status, headers: { ...headers, "content-type": "application/json" }, body };
}
