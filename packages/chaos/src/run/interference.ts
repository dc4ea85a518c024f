// Tests often delete or import all keys, which our own client's checks take for a fault of the cluster.
import { RaftKvError } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { RECOVERY_MS } from "../cluster/scratch-cluster.js";
import { PREFIX } from "./own-client.js";

/** The name of our own client, by which the history tells its writes from the program's. */
export const OWN_CLIENT_NAME = "raftkv-chaos";
/** This many recent writes are searched for the cause. Our own client notices a changed key within 40 of its writes. */
const RECENT_WRITES = 1_000;
const LOCKED_OUT = ["UNAUTHENTICATED", "PERMISSION_DENIED", "QUOTA_EXCEEDED"];

/** Returns what somebody else has done that explains our own client's failure, or null. */
export async function findInterference(
  client: Client,
  failure: Error,
  hasProgram: boolean,
): Promise<string | null> {
  if (failure instanceof RaftKvError && LOCKED_OUT.includes(failure.code)) return "locked the checks out";
  const timeoutMs = RECOVERY_MS / 2;
  try {
    const { entries } = await client.history({ prefix: PREFIX }, { limit: RECENT_WRITES, timeoutMs });
    // A node that has just restarted may record no client for a write, which counts as ours unless a program runs.
    const assumedName = hasProgram ? null : OWN_CLIENT_NAME;
    const foreign = entries.find(({ author }) => (author?.client ?? assumedName) !== OWN_CLIENT_NAME);
    if (foreign !== undefined)
      return `${foreign.deletes > 0 ? "deleted" : "wrote"} keys under ${PREFIX}, which the checks need`;
    if (hasProgram) await client.get(PREFIX, { revision: 1, timeoutMs });
  } catch (error) {
    // Only a compaction is the program's doing. Any other error leaves the blame with the cluster.
    if (error instanceof RaftKvError && error.code === "COMPACTED")
      return "compacted the history, and may have changed keys of the checks";
  }
  return null;
}
