import type { IncomingMessage } from "node:http";
import { isIP } from "node:net";
import { TLSSocket } from "node:tls";
import type { NodeOptions } from "../settings/node-options.js";

export const UNKNOWN_HOST =
  "this node does not know the name in the address: use its IP address, or add the name to --console-hosts";

/** Returns the host and port to which a request was addressed, over either version of HTTP. */
export function hostOf({ headers }: IncomingMessage): string {
  return String(headers[":authority"] ?? headers.host ?? "");
}

/**
 * Returns whether a request was addressed to an IP address or to a name that the operator has given this node. Any
 * other name may belong to somebody else, whose page could read the replies once the name resolves to this node.
 */
export function isOwnHost(request: IncomingMessage, options: NodeOptions): boolean {
  const url = `http://${hostOf(request)}`;
  if (!URL.canParse(url)) return false;
  const name = plainName(new URL(url).hostname);
  if (name.startsWith("[") || isIP(name) !== 0 || name === "localhost") return true;
  const { advertiseClient, consoleHosts = [], listenClient, listenMetrics = listenClient } = options;
  const names = [advertiseClient.host, listenClient.host, listenMetrics.host, ...consoleHosts];
  if (names.map(plainName).includes(name)) return true;
  const { socket } = request;
  return socket instanceof TLSSocket && socket.getX509Certificate()?.checkHost(name) !== undefined;
}

function plainName(host: string): string {
  return host.toLowerCase().replace(/\.$/, "");
}
