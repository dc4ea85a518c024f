// Keeps web pages from using a visitor's network access, certificate or saved password at the node's routes (C16).
import type { IncomingHttpHeaders, IncomingMessage, ServerResponse } from "node:http";
import type { TLSSocket } from "node:tls";
import { UNKNOWN_HOST, isOwnHost } from "../net/own-host.js";
import type { NodeOptions } from "../settings/node-options.js";

/** These headers keep another site from embedding a response as a script, an image or a frame. */
export const NOT_EMBEDDABLE = {
  "cross-origin-resource-policy": "same-origin",
  "x-content-type-options": "nosniff",
  "x-frame-options": "DENY",
} as const;
const FROM_A_PAGE = { code: "FOREIGN_ORIGIN", error: "requests from web pages are not served" };
const FROM_A_BROWSER = {
  ...FROM_A_PAGE,
  error: `${FROM_A_PAGE.error}: type the address yourself, with HTTPS or on loopback`,
};

/** Returns why a request is refused, or null. A browser that is served gets headers that confine the response. */
export function guardAgainstPages(
  request: IncomingMessage,
  response: ServerResponse,
  { pathname, searchParams }: URL,
  options: NodeOptions,
  reportsDamage: boolean,
): { readonly code: string; readonly error: string } | null {
  const isAdmin = pathname === "/v1/snapshot" || pathname.startsWith("/v1/admin/");
  const isCostly = isAdmin || (pathname === "/v1/status" && searchParams.get("hash") === "true");
  // A report of damage may name a key, and a request with credentials lets a page guess passwords.
  const isSensitive =
    isCostly || pathname === "/v1/clients" || reportsDamage || request.headers.authorization !== undefined;
  // Any other request is served under every name, until the operator lists the node's names.
  const isGuarded = isSensitive || (options.consoleHosts ?? []).length > 0;
  if (isGuarded && isFromBrowser(request)) {
    if (!isOwnHost(request, options)) return { code: "UNKNOWN_HOST", error: UNKNOWN_HOST };
    // Another site could not read these responses, but it could make the node read its whole store.
    if (isCostly && mayBeCrossSite(request.headers)) return FROM_A_BROWSER;
    for (const [name, value] of Object.entries(NOT_EMBEDDABLE)) response.setHeader(name, value);
  }
  return isAdmin && request.headers.origin !== undefined ? FROM_A_PAGE : null;
}

/** Returns why a request to `/kv` is refused, or null. A browser is served only what its user has typed. */
export function guardKeys(request: IncomingMessage, options: NodeOptions): typeof FROM_A_PAGE | null {
  if (request.headers.origin !== undefined) return FROM_A_PAGE;
  if (!isFromBrowser(request)) return null;
  if (!isOwnHost(request, options)) return { code: "UNKNOWN_HOST", error: UNKNOWN_HOST };
  return mayBeCrossSite(request.headers) ? FROM_A_BROWSER : null;
}

/**
 * Recognizes a browser by headers that a page's script can neither add nor remove. `User-Agent` does not qualify,
 * because a script may set it.
 */
function isFromBrowser({ headers, socket }: IncomingMessage): boolean {
  // A browser sends the Sec-Fetch headers to HTTPS and loopback URLs. Node's fetch sends only Sec-Fetch-Mode.
  if (headers["sec-fetch-site"] !== undefined) return true;
  if (headers["sec-fetch-mode"] !== undefined || (socket as TLSSocket).encrypted) return false;
  // To any other URL, a browser still sends these two. A script can change the language, but not remove the header.
  const encodings = headers["accept-encoding"];
  if (headers["accept-language"] === undefined || encodings === undefined) return false;
  // Deno's fetch sends both too. Unlike a browser, it offers Brotli over plain HTTP, and a script cannot imitate that.
  return !(headers["user-agent"]?.startsWith("Deno/") === true && encodings.includes("br"));
}

/** Returns true if another site may have caused a browser's request, for example with an image or a link. */
function mayBeCrossSite(headers: IncomingHttpHeaders): boolean {
  const site = headers["sec-fetch-site"];
  if (site !== undefined) return site !== "none" && site !== "same-origin";
  // Without that header, a link looks like a typed address. Another site cannot set `User-Agent` without a CORS
  // preflight, which the node never grants, so here the header does tell a program from a browser.
  return headers["user-agent"]?.startsWith("Mozilla/") === true;
}
