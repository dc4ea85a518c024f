import type { MutationBatch } from "@raftkv/store";
import type { CommandResult } from "../command/result.js";
import type { MachineState } from "../state/machine-state.js";

/** Everything that the evaluation of an entry may depend on (F1). */
export interface EntryContext {
  /** The entry's index, which becomes the id of a lease or session that the entry creates. */
  readonly index: number;
  /** The entry's session, or 0. */
  readonly session: number;
  /** The user who will own a session that the entry opens, or 0. */
  readonly owner: number;
  readonly batch: MutationBatch;
  readonly state: MachineState;
  readonly compactionFloor: number;
}

/** The state after all earlier entries have been applied (F1). */
export interface DecisionContext {
  readonly batch: MutationBatch;
  readonly state: MachineState;
  /** The log time including this entry's timestamp. */
  readonly logTimeMs: number;
  /** The log time at which this entry renews all leases, or null. Only a term's first entry renews them (F5). */
  readonly renewedMs: number | null;
}

/**
 * The outcome of a log entry that reads ranges, leases or streams. Such an entry can make 100,000 changes, so they are
 * written over several event-loop turns, and then all take effect at once (C5).
 */
export interface Decision {
  /** Each call of `next` adds one change to the batch or does a small amount of preparatory work. */
  readonly changes: Iterator<unknown>;
  /** Called after the last change, in the event-loop turn in which the entry takes effect. */
  readonly conclude: () => CommandResult;
}
