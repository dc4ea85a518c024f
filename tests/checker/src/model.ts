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
  /** An unknown state, which is consistent with any response. A partial history starts in this state. */
  readonly anything: State;
  /**
   * Returns the state after `operation`, or undefined if its response is impossible in `state`. If the outcome is
   * unknown, the response fields are ignored. The function must be pure and must not throw.
   */
  step(state: State, operation: O): State | undefined;
  /** Returns a `Map` key for a state. Two states have the same key exactly if no operation can tell them apart. */
  identity(state: State): Identity;
  /**
   * Returns the equivalence class of an operation with an unknown outcome. Operations of one class have the same effect
   * on every state. Null means that the operation cannot explain any response, so the search may ignore it.
   */
  openClass(operation: O): string | null;
  /** Returns the value that an operation with an unknown outcome leaves in the object if it takes effect. */
  leaves(operation: O): Identity;
  /**
   * Returns the value that the object must hold for `operation` to give its response. Returns `ANYTHING` if no single
   * value can be named, and undefined if the response does not depend on the object's value.
   *
   * The search uses the result for pruning. Just before `operation`, it tries only those unknown-outcome operations
   * that write the needed value (see `leaves`).
   */
  finds(operation: O): Identity | undefined;
  /** Returns true if a completed operation is read-only, given its response. */
  isLook(operation: O): boolean;
  describeState(state: State): string;
}
