import type { GroupId, HardState, LogBase, LogIndex } from "../core/types.js";
import type { Frame } from "../frame.js";

/**
 * An atomic append: after a crash, all of it is in the log or none of it (W3). If its first entry has an index that is
 * already in the log, all existing entries from that index on are replaced.
 */
export interface LogBatch {
  readonly group: GroupId;
  readonly hardState: HardState | null;
  /** A new base, from a snapshot, a compaction or the creation of a group. It is applied before `entries`. */
  readonly base: LogBase | null;
  /** Ascending and without gaps. */
  readonly entries: readonly Frame[];
}

export interface RecoveredGroup {
  readonly group: GroupId;
  readonly hardState: HardState;
  readonly base: LogBase;
  /** Equals `base.index` if the log is empty. */
  readonly lastIndex: LogIndex;
}
