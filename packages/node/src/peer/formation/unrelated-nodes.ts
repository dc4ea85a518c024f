// Without TLS, only their addresses tell a member's empty successor from another cluster's node that happens to have
// the member's name and has been given its IP address (R30, C25).
import type { PeerIdentity, PeerMember } from "@raftkv/protocol/peer";
import { hostNameIn } from "../member-names.js";
import { lists } from "./member-lists.js";
import type { PeerRefusal } from "./peer-refusals.js";

/** Returns whether the settings of an empty node describe the cluster of which `member` is the identity. */
export function isSetUpFor({ members, membersIndex }: PeerIdentity, empty: PeerIdentity): boolean {
  const listed = [empty.advertisePeer, ...empty.members.map(({ peer }) => peer)];
  const shared = members.filter(({ peer }) => listed.includes(peer));
  if (shared.some(({ name }) => name !== empty.name)) return true;
  // A shared host name counts, because somebody has put it into the settings, while an IP address passes on by chance.
  if (shared.some(({ peer }) => hostNameIn(peer) !== null)) return true;
  // A founder's settings may name nobody else, or only members that have left or moved since.
  return shared.length > 0 && (empty.members.length === 1 || membersIndex > 0);
}

export function refuseUnrelated({ name, peer }: PeerMember, { advertisePeer }: PeerIdentity): PeerRefusal {
  return {
    code: "NOT_REPLACED",
    message:
      `an empty ${name} answers at ${peer}, but seems meant for another cluster: it advertises ${advertisePeer}, and lists ` +
      `no other member. If it is to replace ${name}, give it this cluster's members in --initial-cluster`,
  };
}

/**
 * Refuses a caller of another cluster that has only remembered this address, unless this node's settings tie the two
 * together. Such a call is no sign that this node has had a cluster, or that two clusters share a member (R33).
 */
export function misdialled(own: PeerIdentity, caller: PeerIdentity): PeerRefusal | null {
  if (caller.dialsFromMemory !== true || caller.clusterId === null || caller.clusterId === own.clusterId)
    return null;
  if (lists(caller, own) || isSetUpFor(caller, own)) return null;
  return {
    code: "WRONG_CLUSTER",
    message: `${caller.name} has an outdated address: this ${own.name} is not its member`,
  };
}
