import { PEER_HELLO_BYTES_MAX } from "@raftkv/protocol";
import type { PeerIdentity } from "@raftkv/protocol";
import { clearTimeout, setTimeout } from "@raftkv/protocol/timers";
import { majority } from "raft-ts";
import { withResolvers } from "../base/with-resolvers.js";
import type { Logger } from "../log-lines/logger.js";
import { LiveCertificates } from "../net/tls/live-certificates.js";
import type { NodeOptions } from "../settings/options.js";
import { LaneConnection } from "./lane.js";
import { MemberNames } from "./member-names.js";

const ROLL_CALL_MS = 5_000;

/**
 * Returns whether the cluster can do without this server's damaged log, so that the server may move its data aside.
 * That is so if a majority of the voters runs without this server, or if the cluster has removed it.
 *
 * The function only shakes hands with each member. A node does that even while it is still opening its data, but it
 * reports the number of `voters` only once its log is open and it is a voter itself. `whole` has the names of those.
 */
export async function othersHaveMajority(
  options: NodeOptions,
  identity: PeerIdentity,
  logger: Logger,
): Promise<boolean> {
  const certificates = LiveCertificates.ofPeerAddress(options, logger);
  const whole = new Set<string>();
  let voters = 0;
  let isRemoved = false;
  const isEnough = (): boolean => isRemoved || whole.size >= majority(voters);
  const over = withResolvers();
  const others = identity.members.filter(({ name }) => name !== identity.name);
  const names = new MemberNames(options, () => others, logger);
  const connections = others.map(({ name, peer: address }) => {
    return new LaneConnection({
      lane: "snapshot",
      name: identity.name,
      peerName: name,
      address,
      frameBytesMax: PEER_HELLO_BYTES_MAX,
      certificates,
      names,
      logger,
      identity: () => identity,
      meet(peer) {
        if (peer.clusterId !== identity.clusterId) return "it does not belong to the cluster";
        if (peer.voters === undefined) return "it does not vote, or has not opened its data yet";
        voters = Math.max(voters, peer.voters);
        whole.add(name);
        return null;
      },
      onUp: () => (isEnough() ? over.resolve() : undefined),
      // A majority has committed the removal, for example by `raftkv member replace`, and no longer needs this log.
      onRefused(code) {
        isRemoved ||= code === "REMOVED";
        if (isRemoved) over.resolve();
      },
      onDown: () => undefined,
    });
  });
  const timer = setTimeout(over.resolve, ROLL_CALL_MS);
  for (const connection of connections) connection.dial();
  await over.promise;
  clearTimeout(timer);
  for (const connection of connections) connection.close();
  return isEnough();
}
