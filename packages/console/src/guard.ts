// These checks keep other sites away from the console, which trusts its visitor's network access and certificate.
import type { IncomingMessage } from "node:http";
import type { Service } from "@raftkv/node";
import { UNKNOWN_HOST, hostOf, isLoopback, isOwnHost } from "@raftkv/node";
import { Refusal } from "./replies.js";

/** The default depends on whether users are on, which can change while the node runs. */
export function modeOf({ auth, options }: Service): "off" | "read-only" | "on" {
  return options.console ?? (auth.enabled || isLoopback(options.listenClient.host) ? "on" : "read-only");
}

export function checkHost(request: IncomingMessage, options: Service["options"]): void {
  if (!isOwnHost(request, options)) throw new Refusal("UNKNOWN_HOST", UNKNOWN_HOST);
}

/**
 * Admits only calls from the console's own page. A browser sends JSON to another origin only after a preflight
 * request, which this check refuses too.
 */
export function checkCall(request: IncomingMessage, options: Service["options"]): void {
  const { headers, method } = request;
  if ((headers["sec-fetch-site"] ?? "same-origin") !== "same-origin" || !isOwnOrigin(request, options))
    throw new Refusal(
      "FOREIGN_ORIGIN",
      "calls from other sites are refused: if this is your proxy, add its name to --console-hosts",
    );
  if (method !== "POST" || headers["content-type"] !== "application/json")
    throw new Refusal("INVALID_ARGUMENT", "a call is a POST with the content type application/json");
}

/** A proxy may replace `Host` with the node's address, so a name in `--console-hosts` counts as the page's origin. */
function isOwnOrigin(request: IncomingMessage, { consoleHosts = [] }: Service["options"]): boolean {
  const { origin } = request.headers;
  if (origin === undefined) return true;
  if (!URL.canParse(origin)) return false;
  const { host, hostname } = new URL(origin);
  return host === hostOf(request).toLowerCase() || consoleHosts.includes(hostname);
}
