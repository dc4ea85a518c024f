// Browsers send a user's cookies along with the requests of any page, so `authorize` alone cannot keep other sites out.
import { HttpError } from "../errors.js";
import type { Incoming, Reply, ReplyHeaders } from "../exchange.js";

const ON_EVERY_REPLY: ReplyHeaders = {
  "cache-control": "private, no-store",
  // A writer chooses the content type. Without these two headers, a stream could run as a page of the service's origin.
  "content-security-policy": "sandbox; default-src 'none'; frame-ancestors 'none'",
  "x-content-type-options": "nosniff",
  "cross-origin-resource-policy": "same-origin",
  vary: "origin",
};

const EXPOSED_HEADERS = [
  "etag, location, retry-after",
  "stream-next-offset, stream-up-to-date, stream-closed, stream-cursor, stream-ttl, stream-expires-at",
  "stream-sse-data-encoding, producer-epoch, producer-seq, producer-expected-seq, producer-received-seq",
].join(", ");

export function browserHeaders(request: Incoming, origins: readonly string[]): ReplyHeaders {
  const origin = request.header("origin");
  if (origin === null || !origins.includes(origin)) return ON_EVERY_REPLY;
  return {
    ...ON_EVERY_REPLY,
    "access-control-allow-origin": origin,
    "access-control-allow-credentials": "true",
    "access-control-expose-headers": EXPOSED_HEADERS,
  };
}

/** Answers a CORS preflight. The reply grants nothing unless `browserHeaders` adds the origin. */
export function preflight(request: Incoming, methods: readonly string[]): Reply {
  const headers = {
    "access-control-allow-methods": methods.join(", "),
    "access-control-allow-headers": request.header("access-control-request-headers") ?? "",
    "access-control-max-age": "600",
  };
  return { status: 204, headers, body: null };
}

/** Rejects a request from a foreign page. CORS alone would let a form append, since a POST of text needs no preflight. */
export function checkOrigin(request: Incoming, origins: readonly string[]): void {
  const origin = request.header("origin");
  if ((origin !== null && origins.includes(origin)) || !isForeign(request, origin)) return;
  let message = `the page's origin${origin === null ? "" : ` ${origin}`} is not among the allowed origins`;
  if (request.header("sec-fetch-site") === null) {
    message +=
      `, and differs from the Host header ${hostOf(request.origin)}. If the page is your own, list it in origins, or ` +
      "make the proxy keep that header (nginx: proxy_set_header Host $http_host)";
  }
  throw new HttpError(403, "FOREIGN_ORIGIN", message);
}

function isForeign(request: Incoming, origin: string | null): boolean {
  const site = request.header("sec-fetch-site");
  // Browsers omit that header over plain HTTP. The scheme is not compared, because a proxy may have ended TLS.
  if (site === null) return origin !== null && hostOf(origin) !== hostOf(request.origin);
  const followsLink = request.method === "GET" && request.header("sec-fetch-mode") === "navigate";
  return site !== "same-origin" && site !== "none" && !followsLink;
}

function hostOf(origin: string): string {
  return origin.replace(/^https?:\/\//, "").toLowerCase();
}
