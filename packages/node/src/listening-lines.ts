import { formatHostPort, isLoopback, parseHostPort } from "./settings/host-port.js";
import type { HostPort } from "./settings/host-port.js";
import type { NodeRecord } from "./data-dir/identity.js";
import type { Logger } from "./log-lines/logger.js";
import type { NodeOptions } from "./settings/options.js";

type Addresses = Pick<NodeOptions, "listenClient" | "listenPeer" | "advertiseClient" | "advertisePeer">;

/** The addresses that the system has given a node: never names. */
export interface Bound {
  readonly client: HostPort;
  readonly peer: HostPort;
}

/** Says where a node really listens, and warns where other machines are meant to reach it and cannot. */
export function tellOfListening(
  options: Addresses,
  bound: Bound,
  { members, name, serverId }: Pick<NodeRecord, "members" | "name" | "serverId">,
  logger: Logger,
): void {
  const [client, peer] = [formatHostPort(options.advertiseClient), formatHostPort(options.advertisePeer)];
  const [boundClient, boundPeer] = [formatHostPort(bound.client), formatHostPort(bound.peer)];
  logger.info(
    { client, peer, boundClient, boundPeer, serverId },
    `listening: clients at ${both(client, boundClient)}, peers at ${both(peer, boundPeer)}`,
  );
  const remote = members.find((member) => member.name !== name && !meansLoopback(parseHostPort(member.peer)));
  const ofClients = whyUnreachable("client", options.listenClient, options.advertiseClient, bound.client);
  if (ofClients !== null) logger.warn({ client, boundClient }, ofClients);
  const ofPeers = whyUnreachable("peer", options.listenPeer, options.advertisePeer, bound.peer);
  if (ofPeers !== null) logger.warn({ peer, boundPeer }, ofPeers);
  else if (remote !== undefined && meansLoopback(options.advertisePeer)) {
    logger.warn(
      { peer, boundPeer },
      `other machines cannot reach this node at ${peer}, a loopback address, and ${remote.name} is at ${remote.peer}: ` +
        "give --listen-peer and --advertise-peer an address that the other members reach",
    );
  }
}

function both(advertised: string, bound: string): string {
  return advertised === bound ? bound : `${advertised} (bound to ${bound})`;
}

/** Null when it is not on loopback, or is meant to be. */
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

/** Whoever writes such an address means this machine alone. Names below `localhost` do (RFC 6761, 6.3). */
function meansLoopback(address: HostPort | null): boolean {
  if (address === null) return false;
  return isLoopback(address.host.replace(/^::ffff:/i, "")) || /(?:^|\.)localhost\.?$/i.test(address.host);
}
