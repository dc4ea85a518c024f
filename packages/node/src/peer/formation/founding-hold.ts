import type { PeerIdentity } from "@raftkv/protocol/peer";
import { performance } from "@raftkv/base/timers";
import type { NodeRecord } from "../../data-dir/records/node-record.js";

/** How long a peer's statement that it has no cluster counts. A rejected peer repeats its handshake within 1.5 s. */
const HEARD_MS = 5_000;

/**
 * Keeps an empty node from founding a cluster while a backup may exist (B10). `EmptyFounder`, which checks the backup
 * location, sets `reason`. The hold also records which peers have a cluster, because the backup may be restored only
 * if none has: a cluster that still runs must be joined instead.
 */
export class FoundingHold {
  /** Why the node neither forms a cluster nor confirms a founder, or null if it is free to. */
  reason: string | null = null;
  /** When each peer last said that it has no cluster, by name. It is null for a peer that has one. */
  readonly #emptyMs = new Map<string, number | null>();

  /** Whether some peer had a cluster at its last handshake. */
  get seesCluster(): boolean {
    return [...this.#emptyMs.values()].includes(null);
  }

  /** Records a peer's handshake. */
  met({ clusterId, name }: PeerIdentity): void {
    if (this.reason !== null) this.#emptyMs.set(name, clusterId === null ? performance.now() : null);
  }

  /** Returns the other members that may still have data, as they have not lately said that they are empty (B11). */
  unheard({ members, name: own }: NodeRecord): string[] {
    const isHeard = (name: string): boolean =>
      performance.now() - (this.#emptyMs.get(name) ?? -Infinity) < HEARD_MS;
    return members.map(({ name }) => name).filter((name) => name !== own && !isHeard(name));
  }
}
