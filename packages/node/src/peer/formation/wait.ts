/** What a node knows that decides whether it may form a cluster. */
export interface FormingFacts {
  readonly isFormed: boolean;
  /** Why a backup that may exist keeps this node from founding an empty cluster, or null (B10). */
  readonly holdReason: string | null;
  /** Whether a member of a running cluster has answered during that hold. */
  readonly holdSeesCluster: boolean;
  /** The only cluster that this node may join, or null (R31). */
  readonly wantedClusterId: string | null;
  /** The `--cluster-file` that shows that this empty node has had a cluster, or null (R33). */
  readonly lostCluster: string | null;
  readonly isJoining: boolean;
  readonly isRestored: boolean;
  /** The members of an existing cluster that have called this node (R33). */
  readonly callers: readonly string[];
  /** Whether such members still have time to call. */
  readonly isListening: boolean;
  /** The founders that have not confirmed this node's id (R25). */
  readonly missing: readonly string[];
  /** Whether the founders must exchange their ids again, because one of them has lost its disk (R31). */
  readonly isRoundGivenUp: boolean;
}

export type Wait =
  /** The node has its cluster already. */
  | { readonly kind: "formed" }
  /** It must first find the backup's location empty, or restore from there. */
  | { readonly kind: "backup"; readonly reason: string }
  /** It waits to be found by the one cluster that it may join. */
  | { readonly kind: "wantedCluster"; readonly clusterId: string }
  /** An existing cluster lists it. That cluster's leader or an operator must admit it, or the cluster must stop. */
  | { readonly kind: "leader" | "operator" | "callersToStop"; readonly callers: readonly string[] }
  /** It has lost its data, and waits for the members that have theirs. */
  | { readonly kind: "lostCluster"; readonly clusterFile: string }
  /** It waits for `member add`. */
  | { readonly kind: "admission" }
  /** It waits for the other founders to confirm it. */
  | { readonly kind: "founders"; readonly missing: readonly string[] }
  /** All founders have confirmed it, but it cannot yet rule out that a cluster exists. */
  | { readonly kind: "listening" }
  /** It may form the cluster now. */
  | { readonly kind: "nothing" };

/** Returns what a node waits for. Of several obstacles, it returns the one that an operator should hear of first. */
export function waitOf(facts: FormingFacts): Wait {
  const { callers, holdReason, isJoining, lostCluster, missing, wantedClusterId } = facts;
  if (facts.isFormed) return { kind: "formed" };
  if (holdReason !== null && !facts.holdSeesCluster) return { kind: "backup", reason: holdReason };
  if (wantedClusterId !== null) return { kind: "wantedCluster", clusterId: wantedClusterId };
  if (callers.length > 0) {
    if (isJoining) return { kind: "leader", callers };
    return { kind: facts.isRestored ? "callersToStop" : "operator", callers };
  }
  if (lostCluster !== null) return { kind: "lostCluster", clusterFile: lostCluster };
  if (isJoining) return { kind: "admission" };
  if (missing.length > 0) return { kind: "founders", missing };
  if (facts.isListening || facts.isRoundGivenUp || holdReason !== null) return { kind: "listening" };
  return { kind: "nothing" };
}
