import type { PeerIdentity, PeerMember } from "@raftkv/protocol";
import { formatHostPort } from "../settings/host-port.js";
import type { InitialMember } from "../settings/options.js";

/**
 * Keeps the other addresses at which members may be found. A change of the configuration needs a leader, and there is
 * none while most members have come back under other addresses. So they are also looked for where `--initial-cluster` has them, where
 * they say that they are, and where others have heard so. All of that only says whom to dial: the server id in the answer decides (R25).
 * Nothing of it is stored, since it is heard again after a restart.
 */
export class AddressBook {
  /** The addresses in this start's `--initial-cluster`, by name. */
  readonly #listed: ReadonlyMap<string, string>;
  /** Where members have said that they are, by server id. */
  readonly #said = new Map<string, string>();
  /** Where this node reached each member last, and where that one said it was at the time, by server id. */
  readonly #reached = new Map<string, { readonly address: string; readonly said: string }>();
  /** Where each member said that all are, by its server id. */
  readonly #told = new Map<string, readonly PeerMember[]>();

  constructor(initialCluster: readonly InitialMember[]) {
    this.#listed = new Map(initialCluster.map((member) => [member.name, formatHostPort(member)]));
  }

  /**
   * `peer` is a member of this cluster, and has said who it is.
   * @param address where this node dialled it; null when it is the one that dialled.
   */
  heard(peer: PeerIdentity, own: PeerIdentity, address: string | null = null): void {
    if (address !== null) this.#reached.set(peer.serverId, { address, said: peer.advertisePeer });
    if (mayHaveMoved(peer) || own.membersIndex > 0) this.#said.set(peer.serverId, peer.advertisePeer);
    else this.#said.delete(peer.serverId);
    // A node that is where it was is dialled by those that moved. Two that have both moved need a third to tell them.
    if (mayHaveMoved(own)) this.#told.set(peer.serverId, peer.members);
  }

  /** Where a server has said that it is; null when it was not met, or has not moved. */
  said(serverId: string): string | null {
    return this.#said.get(serverId) ?? null;
  }

  /**
   * The members as others are told: each where it has said that it is, unless it answers where the configuration has it. What it says
   * may be of no use to others, as behind a forwarded port, and a node of an older version dials nothing but what it is told.
   */
  asHeard(members: readonly PeerMember[]): readonly PeerMember[] {
    return members.map((member) => {
      const id = member.serverId ?? "";
      const [said, reached] = [this.said(id), this.#reached.get(id)];
      const isInPlace = reached?.address === member.peer && reached.said === said;
      return said === null || isInPlace ? member : { ...member, peer: said };
    });
  }

  /** The other addresses of a member. One that was never met has none: whoever answered there could take its name. */
  elsewhere({ name, peer, serverId }: PeerMember): string[] {
    if (serverId === null) return [];
    const told = [...this.#told.values()].flat().filter((member) => member.serverId === serverId);
    const all = [this.#said.get(serverId), this.#listed.get(name), ...told.map((member) => member.peer)];
    return [...new Set(all)].filter(
      (address): address is string => address !== undefined && address !== peer,
    );
  }
}

/**
 * Until the members have been changed once, each node has the addresses that it was started with, and may reach a member by a way of its
 * own, as through a tunnel. That way is not gone round unless the member itself is somewhere else than it was.
 */
function mayHaveMoved({ advertisePeer, members, membersIndex, serverId }: PeerIdentity): boolean {
  return (
    membersIndex > 0 ||
    members.some((member) => member.serverId === serverId && member.peer !== advertisePeer)
  );
}
