import type { PeerIdentity } from "@raftkv/protocol/peer";
import { performance } from "@raftkv/base/timers";
import type { NodeRecord } from "../../data-dir/records/node-record.js";
import type { PeerRefusal } from "./peer-refusals.js";

/** The members of a living cluster call an empty node several times within this time. */
const LISTEN_MS = 5_000;

/**
 * A drill's copy still calls production's machines, and must not recruit one that has lost its disk. An empty node
 * therefore joins a cluster that was recovered at addresses which it does not list only if no other one claims it (R38).
 */
export class DrillGuard {
  readonly #claimants = new Set<string | null>();
  #firstClaimMs: number | null = null;

  /** Notes a peer whose cluster has a member of this node's name. Returns the reason to reject the peer, or null. */
  check(own: NodeRecord, { clusterId, members, name, replaces }: PeerIdentity): PeerRefusal | null {
    if (this.#claimants.size < 2) this.#claimants.add(clusterId);
    this.#firstClaimMs ??= performance.now();
    const listed = own.members.filter((member) => member.name !== own.name).map(({ peer }) => peer);
    const isListed = members.some(({ peer, serverId }) => serverId !== null && listed.includes(peer));
    const isUncontested = this.#claimants.size === 1 && performance.now() - this.#firstClaimMs >= LISTEN_MS;
    if (replaces?.length !== 0 || isListed || isUncontested) return null;
    return {
      code: "WRONG_CLUSTER",
      message: `${own.name} does not list the address of ${name}, and joins it only if no other cluster has called since its start, or after \`raftkv recover --rejoin ${clusterId}\``,
    };
  }
}
