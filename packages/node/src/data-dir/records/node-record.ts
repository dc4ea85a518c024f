import type { PeerMember } from "@raftkv/protocol/peer";

export type MemberRecord = PeerMember;

/** The snapshot from which a member of a new cluster was restored. The log starts after it (R23). */
export interface RestoredFrom {
  readonly index: number;
  readonly term: number;
  /** A fingerprint that is equal on all members restored from the same snapshot with the same options. */
  readonly source: string;
  /** The store's revision as restored, from which the first leader jumps ahead. It is absent if none does (B9). */
  readonly jumpsFrom?: number;
  /** A higher revision that the backup's location showed. Founders may differ in it, so it is no part of `source`. */
  readonly jumpsAbove?: number;
  /** The users' revision at which --initial-auth turns authentication on. It is absent if that must not happen (A12). */
  readonly closesAt?: number;
  /** The members that had no vote in the snapshot's cluster. It is absent if there were none (B15). */
  readonly standbys?: readonly string[];
  /** The cluster that had lost its majority, if `raftkv recover` made this one. Its other members then join (R37). */
  readonly recovers?: string;
}

/** The node's identity, stored in `<data-dir>/node.json`. It is replaced atomically and synced before use (R25). */
export interface NodeRecord {
  readonly format: number;
  readonly name: string;
  readonly serverId: string;
  /** Null until the cluster has formed. */
  readonly clusterId: string | null;
  /** How the directory was created. A joining node waits until the cluster has added it. */
  readonly start: "init" | "join";
  /** Whether this server has taken part in Raft. If so, the log must exist, since it records the votes (R25). */
  readonly begun: boolean;
  readonly members: readonly MemberRecord[];
  /** Members that an earlier `--initial-cluster` listed and the current one omits. Their names stay reserved (R25). */
  readonly former: readonly MemberRecord[];
  /** Null if the directory was not restored from a snapshot. */
  readonly restored: RestoredFrom | null;
  /** Set if this node has founded its cluster with --initial-auth (A12). */
  readonly initialAuth?: true;
  /** The log index of the committed configuration with these members, or 0 for the founding members. */
  readonly membersIndex: number;
  /** Whether the cluster has removed this server, which must then never serve again. */
  readonly removed: boolean;
  /** Whether an earlier release's `force-new-cluster` was interrupted. If so, the log may lack the new configuration. */
  readonly unfinished: boolean;
  /** Set if this directory was found to be an outdated copy. The text describes the evidence (R27). */
  readonly olderCopy?: string | undefined;
  /** The round of forming in which the members' ids were learned. It is absent in the first round (R31). */
  readonly round?: number;
  /** The only cluster that the node may join, after its earlier data was moved aside. */
  readonly rejoins?: string;
  /** The clusters whose nodes this one tells to stop, because a recovery has put its own in their place (R38). */
  readonly replaces?: readonly string[];
  /** Set in a drill's data directory. The node then has no connection to any other (R40). */
  readonly isDrill?: boolean;
  /** A drill serves at this port in place of the one that production knows. Version 0.9.0 has recorded none. */
  readonly drillPort?: number;
}
