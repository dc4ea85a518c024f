import { PEER_HELLO_BYTES_MAX } from "@raftkv/protocol";
import type { PeerIdentity } from "@raftkv/protocol";
import { clearTimeout, setTimeout } from "@raftkv/protocol/timers";
import { withResolvers } from "../base/with-resolvers.js";
import type { Logger } from "../log-lines/logger.js";
import { LiveCertificates } from "../net/tls/live-certificates.js";
import type { NodeOptions } from "../settings/options.js";
import { LaneConnection } from "./lane.js";

const ROLL_CALL_MS = 5_000;

/**
 * Asks the other members, on behalf of a server that cannot start, whether `needed` of them are running. A node listens
 * only after it has opened its log, so an answer shows that its log is whole.
 */
export async function areOthersWhole(
  options: NodeOptions,
  identity: PeerIdentity,
  { logger, needed }: { readonly logger: Logger; readonly needed: number },
): Promise<boolean> {
  const certificates = LiveCertificates.ofPeerAddress(options, logger);
  const whole = new Set<string>();
  const over = withResolvers();
  const others = identity.members.filter(({ name }) => name !== identity.name);
  const connections = others.map(({ name, peer: address }) => {
    const count = (): void => {
      if (whole.add(name).size >= needed) over.resolve();
    };
    return new LaneConnection({
      lane: "snapshot",
      name: identity.name,
      peerName: name,
      address,
      frameBytesMax: PEER_HELLO_BYTES_MAX,
      certificates,
      logger,
      identity: () => identity,
      meet: ({ clusterId }) =>
        clusterId === identity.clusterId ? null : "it does not belong to the cluster",
      onUp: count,
      // Only a member knows that this server was removed, for example by `raftkv member replace`.
      onRefused: (code) => (code === "REMOVED" ? count() : undefined),
      onDown: () => undefined,
    });
  });
  const timer = setTimeout(over.resolve, ROLL_CALL_MS);
  for (const connection of connections) connection.dial();
  await over.promise;
  clearTimeout(timer);
  for (const connection of connections) connection.close();
  return whole.size >= needed;
}
