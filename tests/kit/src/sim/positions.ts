// Every simulated node checks the relations among its log positions after each turn of its group:
//
//   compacted ≤ checkpointed ≤ stored ≤ committed ≤ last
//               checkpointed ≤ synced ≤ last
//   applied, backedUp, sending ≤ stored
//
// Two orders are absent on purpose. `committed` and `stored` may pass `synced`, because the others can form a majority.
// `compacted` may pass `backedUp` and `sending`, because the log that is kept for those has limits (B4, R35).
import type { LogPositions, PositionChecks } from "@raftkv/base";
import { currentProcess } from "./system/world.js";

interface Positions extends LogPositions {
  /** This node has last shipped the log up to this index, which is null if it has found no place to begin. */
  readonly backedUp: number | null;
}

/** What is known of one process. */
const seen = (): { before?: Positions; shipper?: { readonly shipped: number | null } } => ({});

export const positionChecks: PositionChecks = {
  shipsWith(shipper) {
    currentProcess().local(seen).shipper = shipper;
  },

  /** A violation ends the whole run, because a test may expect a node to fail for another reason. */
  turned(positions) {
    const process = currentProcess();
    const own = process.local(seen);
    const now = { ...positions, backedUp: own.shipper?.shipped ?? null };
    const { before = now } = own;
    own.before = now;
    const relation = brokenRelation(now, before);
    if (relation === null) return;
    const facts = JSON.stringify({ now, before });
    process.world.fail(new Error(`${process.machine.name} breaks "${relation}": ${facts}`));
  },
};

/** Returns the first relation that does not hold, or null. `before` is from the same process's previous turn. */
function brokenRelation(now: Positions, before: Positions): string | null {
  const { applied, backedUp, committed, compacted, last, sending, store, synced } = now;
  if (committed > last) return "committed entries are in the log";
  if (synced > last) return "synced entries are in the log";
  if (compacted > committed) return "only committed entries are compacted";
  if (applied > committed) return "only committed entries are applied";
  if (before.compacted > compacted) return "the log's base never goes back";
  if (before.applied > applied) return "the applied index never goes back";
  if (before.committed > committed) return "the commit index never goes back";
  if (store === null) return null;
  const { checkpointed, stored } = store;
  if (compacted > checkpointed) return "the log is not compacted past the checkpoint (S4)";
  if (checkpointed > synced) return "a checkpoint is not ahead of the synced log (S2)";
  if (checkpointed > stored) return "a checkpoint is not ahead of its store";
  if ((before.store?.checkpointed ?? 0) > checkpointed) return "the checkpoint never goes back";
  if (applied > stored) return "applied entries are in the store";
  if (stored > committed) return "the store holds only committed entries";
  if (backedUp !== null && backedUp > stored) return "only applied entries are backed up (B1)";
  if (sending.some((index) => index > stored)) return "a snapshot holds only applied entries (S10)";
  return null;
}
