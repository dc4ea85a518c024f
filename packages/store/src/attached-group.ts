import type { MetadataSlices } from "./checkpoint/metadata.js";

/** The Raft group's state machine, which applies log entries to the store. */
export interface AttachedGroup {
  /**
   * Returns the state other than keys, such as leases and sessions, as of the last applied entry. More entries may be
   * applied while the store reads the slices, but they must not affect the slices or their bytes. The store calls this
   * method at the start of a checkpoint, and always reads every slice.
   */
  metadata(): MetadataSlices;
  /** Called when an entry takes effect, with the net change in the number of keys attached to `lease`. */
  leaseKeys?(lease: number, change: number): void;
  /** Returns the lease's key count, or null if it is not tracked. The store uses it to detect lost records (S13). */
  keysOfLease?(lease: number): number | null;
}
