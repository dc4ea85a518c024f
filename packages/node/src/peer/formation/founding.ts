import type { PeerIdentity } from "@raftkv/protocol/peer";
import { clusterIdOf } from "../../data-dir/identity.js";
import type { NodeRecord } from "../../data-dir/records/node-record.js";
import type { PeerRefusal } from "./peer-refusals.js";
import { lists } from "./member-lists.js";

const STARTING_OVER: PeerRefusal = {
  code: "IDENTITY_CHANGED",
  message:
    "a member lost its data directory while the cluster was forming. Forming starts over once all members answer",
};

/**
 * Decides for an empty node with --auto whether it may still form a cluster, and with which servers (R31).
 *
 * The *founders* are the initial members. They exchange their server ids in a numbered *round*. A founder that loses
 * its disk returns with a new id, which the others have promised to reject. If one of them has formed the cluster, the
 * rest adopt that cluster, and its leader replaces the founder. Otherwise all founders give up on their round, and
 * exchange their ids again in the next one. A node moves on only after all others have given up too, so that it does
 * not abandon a cluster that needs its vote.
 */
export class Founding {
  /** The round that this node wants to be in. It equals the record's round until the node gives up on that. */
  #nextRound: number;
  /** The round to which each founder wants to move, by name. */
  readonly #nextRoundByName = new Map<string, number>();
  /** The names of the peers that belonged to a cluster at their last handshake. */
  readonly #inCluster = new Set<string>();

  constructor({ round = 0 }: NodeRecord) {
    this.#nextRound = round;
  }

  get nextRound(): number {
    return this.#nextRound;
  }

  /** Whether some peer has a cluster. The peer need not be listed, because the cluster may have grown. */
  get seesCluster(): boolean {
    return this.#inCluster.size > 0;
  }

  hasGivenUp({ round = 0 }: NodeRecord): boolean {
    return this.#nextRound > round;
  }

  /**
   * Called when a peer that has a cluster dials this node. Returns whether this node may adopt that cluster without
   * dialling the peer itself. It may not once it has given up on its round: the caller may only share its name with the
   * server at the listed address, with which the other founders may have started the next round.
   */
  trustsCaller(record: NodeRecord, { name }: PeerIdentity): boolean {
    this.#nextRoundByName.delete(name);
    return !this.hasGivenUp(record);
  }

  /** Returns whether this node is empty and the peer has a cluster without it. If so, the peer is noted. */
  metCluster(record: NodeRecord, peer: PeerIdentity): boolean {
    const isEmpty = record.clusterId === null && record.restored === null;
    if (!isEmpty || peer.clusterId === null || lists(peer, record)) return false;
    this.#inCluster.add(peer.name);
    this.#nextRoundByName.delete(peer.name);
    return true;
  }

  /**
   * Notes a peer that has no cluster. Returns the reason to reject the peer, or null.
   * @param refusal the result of the checks that apply without --auto too.
   */
  metFounder(
    { round = 0 }: NodeRecord,
    { auto, name }: PeerIdentity,
    refusal: PeerRefusal | null,
  ): PeerRefusal | null {
    this.#inCluster.delete(name);
    const isInConflict = refusal?.code === "IDENTITY_CHANGED";
    if (auto === undefined || (refusal !== null && !isInConflict)) return refusal;
    this.#nextRoundByName.set(name, auto.nextRound);
    const isSameRound = auto.round === round;
    this.#nextRound = Math.max(this.#nextRound, auto.nextRound, isSameRound && isInConflict ? round + 1 : 0);
    return isSameRound && this.#nextRound === round ? null : STARTING_OVER;
  }

  /** Returns the record for the next round once all founders have given up on this one, otherwise null. */
  renewed(record: NodeRecord): NodeRecord | null {
    const { members, name: ownName, round = 0 } = record;
    const agrees = (name: string): boolean =>
      name === ownName || (this.#nextRoundByName.get(name) ?? 0) >= this.#nextRound;
    if (this.#nextRound === round || this.seesCluster || !members.every(({ name }) => agrees(name)))
      return null;
    const withoutPeerIds = members.map((member) =>
      member.name === ownName ? member : { ...member, serverId: null },
    );
    return { ...record, round: this.#nextRound, members: withoutPeerIds, former: [] };
  }
}

/**
 * Whether a peer has stored the same founders as this node, all with their ids. With --auto, only such a peer counts as
 * a confirmation. Every founder of a cluster that has formed therefore holds its complete list, and may adopt it.
 */
export function hasSameFounders(record: NodeRecord, peer: PeerIdentity): boolean {
  if (peer.members.some(({ serverId }) => serverId === null)) return false;
  return (peer.clusterId ?? clusterIdOf({ ...record, members: peer.members })) === clusterIdOf(record);
}
