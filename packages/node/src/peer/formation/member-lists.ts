// Compares, merges and converts member lists: this node's own, from node.json (`NodeRecord`), and the one in a
// handshake (`PeerIdentity`). A list's `membersIndex` is the log index at which it was set, so a higher one is newer.
import type { MemberAddress } from "@raftkv/protocol";
import type { PeerIdentity } from "@raftkv/protocol/peer";
import type { MemberRecord, NodeRecord } from "../../data-dir/records/node-record.js";
import { quietMsOf } from "../../settings/quiet.js";
import { formatHostPort } from "../../settings/host-port.js";
import type { NodeOptions } from "../../settings/node-options.js";

export type Members = Pick<NodeRecord, "members" | "membersIndex">;

export function isSame(one: Members, other: Members): boolean {
  return (
    one.membersIndex === other.membersIndex && JSON.stringify(one.members) === JSON.stringify(other.members)
  );
}

/** Whether the peer has stored this server's id under its name. */
export function lists(
  { members }: PeerIdentity,
  { name, serverId }: Pick<NodeRecord, "name" | "serverId">,
): boolean {
  return members.some((member) => member.name === name && member.serverId === serverId);
}

/** Whether the peer has a newer member list without this server. If so, this server missed its own removal (R25). */
export function hasMissedRemoval(
  record: NodeRecord,
  { clusterId, members, membersIndex }: PeerIdentity,
): boolean {
  const isLater = clusterId === record.clusterId && membersIndex > record.membersIndex;
  return clusterId !== null && isLater && !members.some((member) => member.serverId === record.serverId);
}

/**
 * Adds the committed members to those of an uncommitted configuration. A server stays listed until its removal or
 * replacement is committed, because that entry may be truncated, even by this very server as the next leader (R21). A
 * replacement shows in `newer` as a member without a server id. `newer` is empty if nothing is uncommitted.
 */
export function withUncommitted(
  committed: readonly MemberRecord[],
  newer: readonly MemberRecord[],
): readonly MemberRecord[] {
  if (newer.length === 0) return committed;
  const committedRecordOf = ({ name }: MemberRecord): MemberRecord | undefined =>
    committed.find((one) => one.name === name);
  const isReplaced = (member: MemberRecord): boolean =>
    member.serverId === null && typeof committedRecordOf(member)?.serverId === "string";
  return [
    ...newer.map((member) => (isReplaced(member) ? (committedRecordOf(member) ?? member) : member)),
    ...committed.filter(({ name }) => !newer.some((member) => member.name === name)),
  ];
}

/** Returns the part of a handshake that comes from node.json and the settings. */
export function identityOf(record: NodeRecord, options: NodeOptions, logFormat: number): PeerIdentity {
  const { clusterId, members, membersIndex, name, restored, serverId } = record;
  const quietMs = quietMsOf(options);
  const mayClose = restored === null || restored.closesAt !== undefined;
  const initialAuth = clusterId === null ? mayClose && options.initialAuth : record.initialAuth;
  return {
    clusterId,
    name,
    serverId,
    advertisePeer: formatHostPort(options.advertisePeer),
    advertiseClient: formatHostPort(options.advertiseClient),
    members,
    membersIndex,
    restored: restored?.source ?? null,
    logFormat,
    ...(quietMs === 0 ? {} : { quietMs }),
    ...(record.replaces === undefined ? {} : { replaces: record.replaces }),
    ...(initialAuth === true ? { initialAuth } : {}),
  };
}

/** Returns the addresses that clients are told of: those of the members that have started and hold data. */
export function memberAddresses({ members }: Pick<NodeRecord, "members">): MemberAddress[] {
  return members.flatMap(({ client, name, serverId: id, witness }) =>
    client === null || id === null || witness ? [] : [{ name, client }],
  );
}
