import type { GroupId } from "../core/types.js";
import type { GroupTail } from "./group-tail.js";

/** Statistics of one group's log. An index of 0 means none (W7). */
export interface GroupStats {
  readonly group: GroupId;
  readonly baseIndex: number;
  /** The index after the base, even if the log is empty. */
  readonly firstIndex: number;
  /** The index that the next appended entry will get. */
  readonly nextIndex: number;
  /** The last entry that is on disk and not being overwritten. */
  readonly durableIndex: number;
  readonly memtableBytes: number;
}

/** Statistics of the whole log. They are correct as soon as it is opened (W8). */
export interface WalStats {
  readonly epoch: number;
  readonly groups: readonly GroupStats[];
  readonly nextSeq: number;
  readonly durableSeq: number;
  readonly segments: number;
  /** The bytes in use in all segments, including headers. */
  readonly bytes: number;
  /** The group that keeps the oldest segment from being deleted, or null. Compacting another group frees nothing. */
  readonly pinnedBy: GroupId | null;
  /** The number and size of the appends that are not durable yet. */
  readonly queuedAppends: number;
  readonly queuedBytes: number;
  /** The number of batches written since opening, including empty ones. Each takes one write and one sync. */
  readonly batches: number;
  readonly fsyncs: number;
}

export function groupStats(tail: GroupTail): GroupStats {
  return {
    group: tail.group,
    baseIndex: tail.baseIndex,
    firstIndex: tail.baseIndex + 1,
    nextIndex: tail.lastIndex + 1,
    durableIndex: tail.stable - 1,
    memtableBytes: tail.memtable?.bytes ?? 0,
  };
}
