// The checks of a peer's identity in a handshake, and the messages with which a peer is rejected.
import type { PeerIdentity, PeerMember } from "@raftkv/protocol/peer";
import { WORDING } from "@raftkv/protocol";
import type { NodeRecord } from "../../data-dir/records/node-record.js";
import type { Callers } from "./callers.js";
import type { PeerRefusal } from "./peer-refusals.js";
import type { Roster } from "./roster.js";
import { lists } from "./member-lists.js";
import { isEmptyWithAuto } from "./successors.js";

/**
 * The part of `Formation` that a peer's identity is checked against. In a peer's identity, `clusterId` is null until it
 * has a cluster, and `membersIndex` is 0 while its list is still that of the founding members.
 */
interface OwnState extends Roster {
  readonly callers: Callers;
  readonly logFormat: number;
  readonly lostCluster: string | null;
  readonly wantedClusterId: string | null;
  readonly restoreCommand: string;
  identity(): PeerIdentity;
}

/**
 * The newest log format of 0.10.0, the oldest release whose members may run beside this one (F10). That release also
 * brought run ids, so a peer that has one is never older, whatever format `NodeParts.logFormat` holds it to.
 */
const MEMBER_FORMAT_MIN = 14;

/** The advice for two members whose versions cannot run together. */
export const STOP_ALL = "stop all nodes, upgrade them, and start them again";

export const NOT_THEIRS: PeerRefusal = {
  code: "UNKNOWN_MEMBER",
  message: "this node is not a member of that cluster",
};

/**
 * For a node without a cluster: returns why it must neither join the peer's cluster nor found one with the peer, or
 * null (R31, R33, B10).
 */
export function otherCluster(formation: OwnState, peer: PeerIdentity): PeerRefusal | null {
  const { callers, formed, hold, lostCluster, record, wantedClusterId } = formation;
  if (formed) return null;
  const refusal = (message: string): PeerRefusal => ({ code: "WRONG_CLUSTER", message });
  if (hold.reason !== null && peer.clusterId === null) return refusal(`${record.name} ${WORDING.backupHold}`);
  if (lostCluster !== null && peer.clusterId === null)
    return refusal(
      `${record.name} has lost its data, and ${peer.name} has no cluster: ${afterLoss(lostCluster, formation)}`,
    );
  if (callers.forbidFounding && peer.clusterId === null)
    return refusal(
      `${record.name} was called by the cluster of ${callers.names.join(", ")}, and founds no other: ` +
        `join that cluster, or restart ${record.name} if it is gone for good`,
    );
  if (record.restored !== null && peer.clusterId !== null && !lists(peer, record)) {
    return refusal(
      `${record.name} was restored from a backup, but ${peer.name} runs in cluster ${peer.clusterId}: ` +
        `stop and restore all members, or start ${record.name} with an empty directory to rejoin that cluster`,
    );
  }
  if (wantedClusterId === null || peer.clusterId === wantedClusterId) return null;
  const cause =
    record.rejoins === wantedClusterId
      ? "its damaged data is from there, or `raftkv recover --rejoin` has named it"
      : "--cluster-id";
  const peerSituation =
    peer.clusterId === null
      ? "has no cluster: start the members that have data. If none has any, restore a backup, and start without --cluster-id"
      : `belongs to ${peer.clusterId}`;
  return refusal(
    `${record.name} joins only cluster ${wantedClusterId} (${cause}), and ${peer.name} ${peerSituation}`,
  );
}

/** Returns the advice for an empty node whose `--cluster-file` exists. */
export function afterLoss(clusterFile: string, { restoreCommand }: OwnState): string {
  return (
    `start the members that have data. If none has any, stop the nodes and run \`${restoreCommand}\` for each. ` +
    `To begin an empty cluster instead, delete ${clusterFile} and the other nodes' such files, and restart the nodes`
  );
}

/** Checks a peer's identity against what this node knows (R25). Returns the reason to reject the peer, or null. */
export function checkPeer(formation: OwnState, peer: PeerIdentity): PeerRefusal | null {
  const { record } = formation;
  const peerAsKnownHere = formation.members.find((member) => member.name === peer.name);
  const wrongCluster =
    differentClusters(record, peer) ?? differentLists(record, peer) ?? differentAuth(formation, peer);
  if (wrongCluster !== null && record.replaces?.some((id) => id === peer.clusterId) === true) {
    const remedy = `stop ${peer.name}, and run \`raftkv recover --rejoin ${record.clusterId}\` with its settings`;
    return { code: "RECOVERED", message: `${wrongCluster}, which was recovered: ${remedy}` };
  }
  if (wrongCluster !== null) return { code: "WRONG_CLUSTER", message: wrongCluster };
  if (formation.wasRemoved(peer.serverId)) {
    return {
      code: "REMOVED",
      message: `${peer.name}, server ${peer.serverId}, was removed from the cluster`,
    };
  }
  if (peer.logFormat < MEMBER_FORMAT_MIN && peer.runId === undefined) {
    return {
      code: "UNSUPPORTED_VERSION",
      message: `${peer.name} runs raftkv 0.9.0 or older, which cannot be in one cluster with the version of ${record.name}: ${STOP_ALL}`,
    };
  }
  if (formation.formed && peer.logFormat < formation.logFormat) {
    return {
      code: "UNSUPPORTED_VERSION",
      message:
        `the log of the cluster has format ${formation.logFormat}, ` +
        `and ${peer.name} understands formats up to ${peer.logFormat}: start it with a newer version`,
    };
  }
  const isOtherMember = peerAsKnownHere !== undefined && peer.name !== record.name;
  const unknownName = isOtherMember ? null : checkUnknownName(formation, peer);
  return (
    unknownName ??
    checkChangedIdentity(record, peerAsKnownHere, peer) ??
    checkKind(record, peerAsKnownHere, peer)
  );
}

/** Returns a message if the two nodes belong to different clusters, or are about to, otherwise null. */
function differentClusters(record: NodeRecord, peer: PeerIdentity): string | null {
  if (record.clusterId !== null) {
    if (peer.clusterId === null || peer.clusterId === record.clusterId) return null;
    return `${record.name} belongs to cluster ${record.clusterId}, but ${peer.name} belongs to ${peer.clusterId}`;
  }
  const source = record.restored?.source ?? null;
  if (peer.clusterId === null && source !== peer.restored) {
    return (
      `${record.name} ${beginning(source)}, ${peer.name} ${beginning(peer.restored)}: ` +
      "all members must start empty, or be restored from the same snapshot with the same options"
    );
  }
  const isKnownThere = peer.members.some((member) => member.serverId === record.serverId);
  if (record.start === "init" && peer.membersIndex > 0 && !isKnownThere) {
    return (
      `the cluster of ${peer.name} has formed, and ${record.name} was started with --init, for a new one: ` +
      "start it with --join, in an empty directory"
    );
  }
  return null;
}

/**
 * Returns a message if the two nodes were started with different initial members, otherwise null. Such nodes would form
 * clusters with different ids, or fail to elect a leader. Only a node that has not formed a cluster compares the lists,
 * and only with a peer whose membership has never changed.
 */
function differentLists(record: NodeRecord, peer: PeerIdentity): string | null {
  if (record.clusterId !== null || record.start === "join" || peer.membersIndex > 0) return null;
  const ownList = listOf(record.members);
  const peerList = listOf(peer.members);
  if (ownList === peerList) return null;
  const remedy =
    record.restored === null
      ? "restart the nodes that have the wrong list with the right one"
      : "restore the nodes that have the wrong list again, with the right one";
  const isUnlisted = peer.clusterId === null && !record.members.some(({ name }) => name === peer.name);
  return (
    `${record.name} is for a cluster of ${ownList}, ${peer.name} ${peer.clusterId === null ? "is for" : "has formed"} one of ${peerList}: ` +
    `all members need the same --initial-cluster; ${remedy}` +
    (isUnlisted ? `. If ${peer.name} is meant to join later, it will wait until the cluster has formed` : "")
  );
}

/** Returns a message if only one of two founders would turn authentication on, otherwise null (A12). */
function differentAuth(formation: OwnState, peer: PeerIdentity): string | null {
  const { clusterId, members, name, start } = formation.record;
  const areFounders = start === "init" && members.some((member) => member.name === peer.name);
  if (!areFounders || clusterId !== null || peer.clusterId !== null) return null;
  if (formation.identity().initialAuth === peer.initialAuth) return null;
  return `only one of ${name} and ${peer.name} has --initial-auth: all founders need it, or none`;
}

/** Addresses are left out, because a member may be known under several. */
function listOf(members: readonly PeerMember[]): string {
  return members
    .map(({ name, witness }) => (witness ? `${name}/witness` : name))
    .sort()
    .join(",");
}

/** Rejects a peer whose name is not that of another member, unless this node is joining the peer's cluster. */
function checkUnknownName(formation: OwnState, peer: PeerIdentity): PeerRefusal | null {
  const { record, members } = formation;
  // A joining node may not know all members, so it accepts any peer whose cluster lists it as a member.
  const expectsThis = peer.members.some(({ name }) => name === record.name);
  if (!formation.formed && record.start === "join" && peer.clusterId !== null && expectsThis) return null;
  const addHint =
    formation.formed && peer.clusterId === null && peer.name !== record.name
      ? `; to add it: raftkv member add ${peer.name} --peer ${peer.advertisePeer}`
      : "";
  const names = members.map((member) => member.name).join(", ");
  return {
    code: "UNKNOWN_MEMBER",
    message: `${record.name} knows no member "${peer.name}": its members are ${names}${addHint}`,
  };
}

/** Rejects a peer if either side knows the other under a different server id. */
function checkChangedIdentity(
  record: NodeRecord,
  peerAsKnownHere: PeerMember | undefined,
  peer: PeerIdentity,
): PeerRefusal | null {
  const peerIdKnownHere = peerAsKnownHere?.serverId ?? null;
  if (peerIdKnownHere !== null && peerIdKnownHere !== peer.serverId)
    return identityChanged(record.name, peer, peerIdKnownHere);
  const ownIdKnownThere = peer.members.find((member) => member.name === record.name)?.serverId ?? null;
  // An empty node may have met an earlier server of this name. It drops that id when it adopts the cluster's members.
  const willAdopt = record.clusterId !== null && isEmptyWithAuto(peer);
  if (ownIdKnownThere !== null && ownIdKnownThere !== record.serverId && !willAdopt)
    return identityChanged(peer.name, record, ownIdKnownThere);
  return null;
}

function identityChanged(observer: string, changed: NodeRecord | PeerIdentity, knownId: string): PeerRefusal {
  return {
    code: "IDENTITY_CHANGED",
    message:
      `${observer} knows ${changed.name} as server ${knownId}, now it is ${changed.serverId}: ` +
      "its data directory was replaced, so it has lost its votes and its log",
  };
}

/**
 * An added member must run as a witness if and only if it was added as one. Founding members need no such check,
 * because the cluster id depends on which of them are witnesses.
 */
function checkKind(
  record: NodeRecord,
  peerAsKnownHere: PeerMember | undefined,
  peer: PeerIdentity,
): PeerRefusal | null {
  const isNewlyAdded = record.clusterId !== null && peerAsKnownHere?.serverId === null;
  const peerAsItRuns = peer.members.find((member) => member.name === peer.name);
  if (!isNewlyAdded || peerAsItRuns === undefined || peerAsItRuns.witness === peerAsKnownHere.witness)
    return null;
  return {
    code: "WRONG_KIND",
    message: peerAsKnownHere.witness
      ? `${peer.name} was added as a witness, but is running as a data member: start it with --witness, in an empty directory`
      : `${peer.name} was added as a data member, but is running as a witness: start it without --witness, in an empty directory`,
  };
}

function beginning(source: string | null): string {
  return source === null ? "begins empty" : `was restored from ${source}`;
}
