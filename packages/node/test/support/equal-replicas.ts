import { until } from "@raftkv/kit";
import type { Cluster } from "@raftkv/kit/cluster";

/** Waits until every node runs, is at that revision, and has the same contents. */
export async function untilEqual(nodes: Cluster, revision: number): Promise<void> {
  const areEqual = async (withHash: boolean): Promise<boolean> => {
    const all = await nodes.statuses(withHash, nodes.names);
    return all.every((status) => status.revision === revision && status.hash === all[0]?.hash);
  };
  // A hash reads the whole store, so it is asked for only once the revisions agree.
  const look = async (): Promise<boolean> => (await areEqual(false)) && areEqual(true);
  await until(`all nodes are at revision ${revision} with equal contents`, look);
}
