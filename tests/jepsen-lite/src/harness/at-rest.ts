import { LOG_FORMAT } from "@raftkv/fsm";
import { metricOf } from "@raftkv/kit";
import type { NodeProcesses } from "@raftkv/kit/cluster";

/** Waits until all is applied and synced everywhere, also what a new cluster writes by itself: its leader raises the format of the log. */
export async function untilAtRest(nodes: NodeProcesses): Promise<void> {
  await nodes.leader(({ logFormat }) => logFormat === LOG_FORMAT);
  await nodes.converged();
  // A node applies what the other two have synced, while its own sync is still under way.
  await nodes.reach("every log is synced", async () => {
    const queued = nodes.endpoints.map((endpoint) => metricOf(endpoint, "raftkv_wal_queued_appends"));
    return (await Promise.all(queued)).every((count) => count === 0) ? true : null;
  });
}
