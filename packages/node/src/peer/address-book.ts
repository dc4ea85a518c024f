import type { PeerIdentity, PeerMember } from "@raftkv/protocol";
import { formatHostPort } from "../settings/host-port.js";
import type { InitialMember } from "../settings/options.js";

/**
 * Keeps alternative addresses for members. Updating an address in the configuration needs a leader, and there is none
 * if most members have restarted at new addresses. Members are therefore also dialled at the addresses in
 * `--initial-cluster`, at those they advertise, and at those that other members report.
 *
 * These addresses are only hints, and the server id in the handshake identifies the member (R25). They are not stored,
 * because the node learns them again after a restart.
 */
export class AddressBook {
  /** The addresses in the current `--initial-cluster`, by name. */
  readonly #listed: ReadonlyMap<string, string>;
  /** The addresses that members advertise, by server id. */
  readonly #advertised = new Map<string, string>();
  /** The address at which this node last reached each member, and the one it advertised then, by server id. */
  readonly #reached = new Map<string, { readonly address: string; readonly said: string }>();
  /** The member list that each member reported, by the reporter's server id. */
  readonly #reported = new Map<string, readonly PeerMember[]>();

  constructor(initialCluster: readonly InitialMember[]) {
    this.#listed = new Map(initialCluster.map((member) => [member.name, formatHostPort(member)]));
  }

  /**
   * Records the addresses in the handshake of `peer`, which must be a member of this cluster.
   * @param address the address that this node dialled, or null if the peer dialled.
   */
  heard(peer: PeerIdentity, own: PeerIdentity, address: string | null = null): void {
    if (address !== null) this.#reached.set(peer.serverId, { address, said: peer.advertisePeer });
    if (mayHaveMoved(peer) || own.membersIndex > 0) this.#advertised.set(peer.serverId, peer.advertisePeer);
    else this.#advertised.delete(peer.serverId);
    // Members that moved can dial a node that did not. Two members that both moved need a third to find each other.
    if (mayHaveMoved(own)) this.#reported.set(peer.serverId, peer.members);
  }

  /** Returns the address that a server advertises, or null if it has not connected or has not moved. */
  said(serverId: string): string | null {
    return this.#advertised.get(serverId) ?? null;
  }

  /**
   * Returns the member list to send to peers. Each member has its advertised address, unless it answers at its
   * configured one. The advertised address may be unreachable, for example behind port forwarding, and older versions
   * dial only the address in this list.
   */
  asHeard(members: readonly PeerMember[]): readonly PeerMember[] {
    return members.map((member) => {
      const id = member.serverId ?? "";
      const [said, reached] = [this.said(id), this.#reached.get(id)];
      const isInPlace = reached?.address === member.peer && reached.said === said;
      return said === null || isInPlace ? member : { ...member, peer: said };
    });
  }

  /** Returns a member's alternative addresses. One without a known id has none, since any node could claim its name. */
  elsewhere({ name, peer, serverId }: PeerMember): string[] {
    if (serverId === null) return [];
    const reported = [...this.#reported.values()].flat().filter((member) => member.serverId === serverId);
    const all = [
      this.#advertised.get(serverId),
      this.#listed.get(name),
      ...reported.map((member) => member.peer),
    ];
    return [...new Set(all)].filter(
      (address): address is string => address !== undefined && address !== peer,
    );
  }
}

/**
 * Whether a node may have changed its address. Before the first membership change, each node uses the addresses it was
 * started with, which may be private routes such as tunnels. They are bypassed only if the member has moved.
 */
function mayHaveMoved({ advertisePeer, members, membersIndex, serverId }: PeerIdentity): boolean {
  return (
    membersIndex > 0 ||
    members.some((member) => member.serverId === serverId && member.peer !== advertisePeer)
  );
}
