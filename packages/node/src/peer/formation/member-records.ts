// Updates the member list of node.json (`MemberRecord`) from handshakes, and converts it to and from the form that the
// log's configurations use (`MemberEntry`).
import type { PeerIdentity } from "@raftkv/protocol/peer";
import { serverId as asServerId } from "raft-ts";
import type { MemberEntry } from "raft-ts";
import type { MemberRecord, NodeRecord } from "../../data-dir/records/node-record.js";

/** Replaces each listed client address with the one that the member itself advertised, if that is known. */
export function withKnownClients(
  listed: readonly MemberRecord[],
  known: readonly MemberRecord[],
): MemberRecord[] {
  return listed.map((member) => {
    const { client = null } =
      known.find(({ serverId }) => serverId !== null && serverId === member.serverId) ?? {};
    return client === null ? member : { ...member, client };
  });
}

/** Returns the members with the peer's id and client address, or null if the handshake changes nothing. */
export function withPeer({ clusterId, members }: NodeRecord, peer: PeerIdentity): MemberRecord[] | null {
  const { advertiseClient: client, name, serverId } = peer;
  const known = members.find((member) => member.name === name);
  if (known === undefined || (known.serverId === serverId && known.client === client)) return null;
  // Once the cluster has formed, server ids come only from the log.
  if (clusterId !== null && known.serverId !== serverId) return null;
  return members.map((member) => (member === known ? { ...member, serverId, client } : member));
}

export function entriesOf(members: readonly MemberRecord[]): MemberEntry[] {
  return members.map(({ client, name, peer, serverId: id, witness }) => ({
    name,
    id: id === null ? null : asServerId(id),
    peer,
    client,
    witness,
    willVote: false,
  }));
}

export function recordsOf(entries: readonly MemberEntry[]): MemberRecord[] {
  return entries.map(({ client, id, name, peer, witness }) => ({
    name,
    serverId: id,
    peer,
    client,
    witness,
  }));
}
