import type { NodeRecord } from "./data-dir/records/node-record.js";
import { formatHostPort, isLoopback, parseHostPort } from "./settings/host-port.js";
import type { HostPort } from "./settings/host-port.js";
import type { Logger } from "./log-lines/logger.js";
import type { NodeOptions } from "./settings/node-options.js";

type Addresses = Pick<NodeOptions, "listenClient" | "listenPeer" | "advertiseClient" | "advertisePeer">;

/** The addresses that the node's sockets are bound to. The hosts are IP addresses, never names. */
export interface Bound {
  readonly client: HostPort;
  readonly peer: HostPort;
}

/** Logs the node's addresses, and warns if an advertised address is unreachable from other machines. */
export function reportListening(
  options: Addresses,
  bound: Bound,
  { members, name, serverId }: Pick<NodeRecord, "members" | "name" | "serverId">,
  logger: Logger,
): void {
  const client = formatHostPort(options.advertiseClient);
  const peer = formatHostPort(options.advertisePeer);
  const boundClient = formatHostPort(bound.client);
  const boundPeer = formatHostPort(bound.peer);
  logger.info(
    { client, peer, boundClient, boundPeer, serverId },
    `listening: clients at ${describeAddress(client, boundClient)}, peers at ${describeAddress(peer, boundPeer)}`,
  );
  const remote = members.find((member) => member.name !== name && !meansLoopback(parseHostPort(member.peer)));
  const clientWarning = whyUnreachable("client", options.listenClient, options.advertiseClient, bound.client);
  if (clientWarning !== null) logger.warn({ client, boundClient }, clientWarning);
  const peerWarning = whyUnreachable("peer", options.listenPeer, options.advertisePeer, bound.peer);
  if (peerWarning !== null) logger.warn({ peer, boundPeer }, peerWarning);
  else if (remote !== undefined && meansLoopback(options.advertisePeer)) {
    logger.warn(
      { peer, boundPeer },
      `other machines cannot reach this node at ${peer}, a loopback address, and ${remote.name} is at ${remote.peer}: ` +
        "give --listen-peer and --advertise-peer an address that the other members reach",
    );
  }
}

function describeAddress(advertised: string, bound: string): string {
  return advertised === bound ? bound : `${advertised} (bound to ${bound})`;
}

/** Returns a warning if the socket is bound to loopback but advertised under another address, otherwise null. */
function whyUnreachable(
  kind: keyof Bound,
  listen: HostPort,
  advertised: HostPort,
  bound: HostPort,
): string | null {
  if (!meansLoopback(bound) || meansLoopback(advertised)) return null;
  const cause = meansLoopback(listen)
    ? `--listen-${kind} is ${formatHostPort(listen)}, a loopback address, so only a proxy on this machine can pass them on`
    : `on this machine ${listen.host} is ${bound.host}, a loopback address (see /etc/hosts)`;
  return (
    `other machines cannot reach this node at ${formatHostPort(advertised)}: ${cause}. ` +
    `Give --listen-${kind} an address of the network, or 0.0.0.0:${bound.port} with --advertise-${kind} ${formatHostPort(advertised)}`
  );
}

/** Returns true for a loopback IP address, `localhost` and its subdomains (RFC 6761, 6.3). */
function meansLoopback(address: HostPort | null): boolean {
  if (address === null) return false;
  return isLoopback(address.host.replace(/^::ffff:/i, "")) || /(?:^|\.)localhost\.?$/i.test(address.host);
}
