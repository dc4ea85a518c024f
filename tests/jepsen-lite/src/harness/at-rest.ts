import { LOG_FORMAT } from "@raftkv/fsm";
import type { NodeProcesses } from "./node-processes.js";

/** Waits until a new cluster has written what it writes by itself: its leader raises the format of the log. */
export async function untilAtRest(nodes: NodeProcesses): Promise<void> {
  await nodes.leader(({ logFormat }) => logFormat === LOG_FORMAT);
  await nodes.converged();
}
