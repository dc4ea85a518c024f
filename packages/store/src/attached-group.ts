import type { SmallStateSlices } from "./checkpoint/small-state.js";

/** The state machine that writes a store from its log. */
export interface AttachedGroup {
  /**
   * Returns the group's small state as of the last entry applied, even if more is applied before the last
   * slice is taken. Returned bytes must not change later. It is called in the turn in which a checkpoint is
   * sampled, and always read to the end.
   */
  smallState(): SmallStateSlices;
  /** Called when an entry takes effect, with the net number of keys that it attached to a lease. */
  leaseKeys?(lease: number, change: number): void;
  /** Returns the sum of those numbers, or null if it is not kept for this lease. The marks are held against it (S13). */
  keysOfLease?(lease: number): number | null;
}
