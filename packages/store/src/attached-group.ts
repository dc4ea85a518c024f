import type { SmallStateSlices } from "./checkpoint/small-state.js";

/** The state machine that writes a store from its log. */
export interface AttachedGroup {
  /**
   * Returns the group's small state as of the last applied entry, even if more entries are applied before the last
   * slice is read. The returned bytes must not change. The store calls this in the event-loop turn in which it samples
   * a checkpoint, and always reads every slice.
   */
  smallState(): SmallStateSlices;
  /** Called when an entry takes effect, with the net change in the number of keys attached to `lease`. */
  leaseKeys?(lease: number, change: number): void;
  /** Returns the lease's key count, or null if it is not tracked. The store checks its lease index against it (S13). */
  keysOfLease?(lease: number): number | null;
}
