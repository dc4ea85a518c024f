import type { Operation } from "./history.js";

/** Represents every value that no operation observes, so that states differing only in such values are equal. */
export const UNSEEN: unique symbol = Symbol("unseen");

/** Represents an unknown value, which is consistent with any response. */
export const ANYTHING: unique symbol = Symbol("anything");

export type Identity = string | number | boolean | null | typeof UNSEEN | typeof ANYTHING;

/**
 * The sequential specification of the object under test. A model creates a new {@link KeyModel} for each key, so that
 * its states can omit details that none of the key's operations observe.
 */
export interface Model<O extends Operation, State> {
  readonly name: string;
  /** The kinds of operation that the model supports. */
  readonly kinds: readonly O["op"][];
  /** `operations` are all non-failed operations on one key. */
  forKey(operations: readonly O[]): KeyModel<O, State>;
}

export interface KeyModel<O extends Operation, State> {
  readonly initial: State;
  /** A state that allows everything that any other state allows. A partial history starts in this state. */
  readonly anything: State;
  /**
   * Returns the state after `operation`, or undefined if its response is impossible in `state`. An operation with an
   * unknown outcome is applied regardless of its response. The function must be pure and must not throw.
   */
  step(state: State, operation: O): State | undefined;
  /** Returns a `Map` key that is equal for two states exactly if none of the key's operations can distinguish them. */
  identity(state: State): Identity;
  /**
   * Returns the equivalence class of an operation with an unknown outcome. Operations of one class have the same effect
   * on every state. Null means that the operation cannot explain any response, so the search may ignore it.
   */
  openClass(operation: O): string | null;
  /** Returns the value that an operation with an unknown outcome leaves in the object if it takes effect. */
  leaves(operation: O): Identity;
  /**
   * Returns the value that `operation` needs a directly preceding unknown-outcome operation to leave. The result is
   * `ANYTHING` if any value could help, and undefined if none would.
   */
  finds(operation: O): Identity | undefined;
  /** Returns true if a completed operation is read-only, given its response. */
  isLook(operation: O): boolean;
  /** Formats a state for a report. */
  describeState(state: State): string;
}
