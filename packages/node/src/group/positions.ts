import type { LogPositions } from "@raftkv/base";
import type { RaftStatus } from "raft-ts";
import type { GroupParts } from "./group-parts.js";

/** Returns the positions whose order the simulator checks after each turn. */
export function positionsOf(status: RaftStatus, { applier, data }: GroupParts): LogPositions {
  const store = data === null || applier.isSuspended ? null : data.replica.store;
  return {
    compacted: status.base.index,
    applied: applier.appliedIndex,
    committed: status.commitIndex,
    synced: status.durableIndex,
    last: status.lastIndex,
    sending: status.progress.flatMap(({ id }) => data?.snapshots.coveredFor(id) ?? []),
    store: store && { checkpointed: store.checkpointed?.index ?? 0, stored: store.applied.index },
  };
}
