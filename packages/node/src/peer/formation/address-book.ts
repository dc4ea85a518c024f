import type { PeerIdentity, PeerMember } from "@raftkv/protocol/peer";
import { formatHostPort } from "../../settings/host-port.js";
import type { InitialMember } from "../../settings/node-options.js";

/**
 * Keeps alternative addresses for members. Updating an address in the configuration needs a leader, but no leader can
 * be elected if most members have restarted at new addresses. A member is therefore also dialled at its address in
 * `--initial-cluster`, at the address that it advertises, and at addresses that other members report for it.
 *
 * These addresses are only hints: the server id in the handshake identifies the member (R25). The hints are kept only
 * in memory, because the node learns them again after a restart.
 */
export class AddressBook {
  /** The addresses in the current `--initial-cluster`, by name. */
  readonly #initialAddresses: ReadonlyMap<string, string>;
  /** The addresses that members advertise, by server id. */
  readonly #advertised = new Map<string, string>();
  /** By server id: the address at which this node last reached a member, and the address that the member advertised. */
  readonly #reached = new Map<string, { readonly address: string; readonly said: string }>();
  /** The member list that each member reported, by the reporter's server id. */
  readonly #reportedLists = new Map<string, readonly PeerMember[]>();

  constructor(initialCluster: readonly InitialMember[]) {
    this.#initialAddresses = new Map(initialCluster.map((member) => [member.name, formatHostPort(member)]));
  }

  /**
   * Records the addresses in the handshake of `peer`, which must be a member of this cluster. `own` is this node's
   * identity. Its `membersIndex` is above 0 once the founding membership has changed.
   * @param address the address that this node dialled, or null if the peer dialled.
   */
  heard(peer: PeerIdentity, own: PeerIdentity, address: string | null = null): void {
    if (address !== null) this.#reached.set(peer.serverId, { address, said: peer.advertisePeer });
    if (mayHaveMoved(peer) || own.membersIndex > 0) this.#advertised.set(peer.serverId, peer.advertisePeer);
    else this.#advertised.delete(peer.serverId);
    // A member that has moved reveals its new address by dialling this node. That fails only if this node has moved
    // too, so only then are the addresses that the peer reports for other members needed.
    if (mayHaveMoved(own)) this.#reportedLists.set(peer.serverId, peer.members);
  }

  /** Returns the address that a server advertises, or null if it has not connected or has not moved. */
  said(serverId: string): string | null {
    return this.#advertised.get(serverId) ?? null;
  }

  /**
   * Returns the member list to send to peers. A member that has moved is listed at its advertised address, so that
   * they can dial it there. A member that still answers at its configured address keeps that address, because the
   * advertised one may be unreachable, for example behind port forwarding.
   */
  asHeard(members: readonly PeerMember[]): readonly PeerMember[] {
    return members.map((member) => {
      const id = member.serverId ?? "";
      const said = this.said(id);
      const reached = this.#reached.get(id);
      const isInPlace = reached?.address === member.peer && reached.said === said;
      return said === null || isInPlace ? member : { ...member, peer: said };
    });
  }

  /** Returns a member's alternative addresses, but only if its id is known, as any node could claim its name. */
  elsewhere({ name, peer, serverId }: PeerMember): string[] {
    if (serverId === null) return [];
    const reported = [...this.#reportedLists.values()]
      .flat()
      .filter((member) => member.serverId === serverId);
    const candidates = [
      this.#advertised.get(serverId),
      this.#initialAddresses.get(name),
      ...reported.map((member) => member.peer),
    ];
    return [...new Set(candidates)].filter(
      (address): address is string => address !== undefined && address !== peer,
    );
  }
}

/**
 * Whether a node may have changed its address. That is assumed if its advertised address differs from its entry in its
 * own member list, or if the membership has changed since the cluster formed.
 *
 * The advertised address of a node that has not moved is ignored, because the operator may have deliberately configured
 * a different route to the node, such as a tunnel.
 */
function mayHaveMoved({ advertisePeer, members, membersIndex, serverId }: PeerIdentity): boolean {
  return (
    membersIndex > 0 ||
    members.some((member) => member.serverId === serverId && member.peer !== advertisePeer)
  );
}
