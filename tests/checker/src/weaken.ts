import { endOf } from "./history.js";
import type { Operation } from "./history.js";

/**
 * A part of one key's history. Operations that cross the part's boundary have their responses removed. Removing a
 * response only allows more orders, so if a part is not linearizable, neither is the whole history.
 */
export interface Part<O extends Operation> {
  readonly operations: readonly O[];
  /** True if the part starts at the beginning of the history. Otherwise its initial state is unknown. */
  readonly isFromStart: boolean;
}

/** Removes an operation's response, so that it may take effect at any time after its call, or never. */
export function weaken<O extends Operation>(operation: O): O {
  return { ...operation, outcome: "unknown", return: null };
}

/** Returns the prefix of the history up to `position`. Operations still pending there are weakened. */
export function cutAt<O extends Operation>(operations: readonly O[], position: number): O[] {
  return operations
    .filter((operation) => operation.call <= position)
    .map((operation) => (endOf(operation) <= position ? operation : weaken(operation)));
}

/** Returns the suffix of the history from `position`. Operations already pending there are weakened. */
export function cutBefore<O extends Operation>(operations: readonly O[], position: number): O[] {
  return operations
    .filter((operation) => endOf(operation) >= position)
    .map((operation) => (operation.call >= position ? operation : weaken(operation)));
}
