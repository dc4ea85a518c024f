import { LOG_FORMAT } from "@raftkv/fsm";
import { metricOf } from "../index.js";
import type { NodeProcesses } from "../cluster/index.js";

/** Waits until every node has applied and synced all entries, including a new leader's log format upgrade. */
export async function untilAtRest(nodes: NodeProcesses): Promise<void> {
  await nodes.leader(({ logFormat }) => logFormat === LOG_FORMAT);
  await nodes.converged();
  // A node can apply entries that the other two have synced while its own sync is still in progress.
  await nodes.reach("every log is synced", async () => {
    const queued = nodes.endpoints.map((endpoint) => metricOf(endpoint, "raftkv_wal_queued_appends"));
    return (await Promise.all(queued)).every((count) => count === 0) ? true : null;
  });
}
