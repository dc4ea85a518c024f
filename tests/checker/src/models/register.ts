import type { RegisterOperation, Value } from "../history.js";
import { ANYTHING, UNSEEN } from "../model.js";
import type { Identity, KeyModel, Model } from "../model.js";

/** The register's value. ANYTHING is an unknown value, which fits any response. */
export type RegisterState = Value | typeof ANYTHING;

/** A register with read, write and compare-and-set. Its initial value is null. */
export const registerModel: Model<RegisterOperation, RegisterState> = {
  name: "register",
  kinds: ["read", "write", "cas"],
  forKey: registerForKey,
};

function registerForKey(
  operations: readonly RegisterOperation[],
): KeyModel<RegisterOperation, RegisterState> {
  const observed = collectObserved(operations);
  // No response can tell apart the values that no operation observes, so they all count as one value, UNSEEN.
  const identity = (state: RegisterState): Identity =>
    state === ANYTHING || observed.values.has(state) ? state : UNSEEN;
  return {
    initial: null,
    anything: ANYTHING,
    step: stepRegister,
    identity,
    openClass: (operation) => effectOf(operation, observed),
    leaves: (operation) => identity(operation.value),
    finds: valueNeededBy,
    isLook: isReadOnly,
    describeState,
  };
}

/** What the history of one register reveals. */
interface Observed {
  /** The values that a read returned or that a compare-and-set expected. */
  readonly values: ReadonlySet<Value>;
  readonly hasRefusedSwap: boolean;
}

function collectObserved(operations: readonly RegisterOperation[]): Observed {
  const values = new Set<Value>();
  for (const operation of operations) {
    if (operation.op === "cas") values.add(operation.expected);
    else if (operation.op === "read" && operation.outcome === "ok") values.add(operation.value);
  }
  return { values, hasRefusedSwap: operations.some(isRefusedSwap) };
}

function isRefusedSwap(operation: RegisterOperation): boolean {
  return operation.op === "cas" && operation.outcome === "ok" && operation.swapped === false;
}

/** Returns the next state, or undefined if the operation's response is impossible in `state`. Null means unset. */
function stepRegister(state: RegisterState, operation: RegisterOperation): RegisterState | undefined {
  const isOutcomeKnown = operation.outcome === "ok";
  switch (operation.op) {
    case "read":
      if (!isOutcomeKnown) return state;
      return state === ANYTHING || operation.value === state ? operation.value : undefined;
    case "write":
      return operation.value;
    case "cas": {
      if (state === ANYTHING) return isOutcomeKnown && operation.swapped === true ? operation.value : state;
      const swaps = state === operation.expected;
      if (isOutcomeKnown && swaps !== operation.swapped) return undefined;
      return swaps ? operation.value : state;
    }
  }
}

/** Names the effect of an operation with an unknown outcome. Null means that the search can leave it out. */
function effectOf(operation: RegisterOperation, observed: Observed): string | null {
  if (operation.op === "read") return null;
  const isSeen = observed.values.has(operation.value);
  // A write of a value that no operation observes can only explain why some compare-and-set did not swap.
  if (!isSeen && !observed.hasRefusedSwap) return null;
  const written = isSeen ? JSON.stringify(operation.value) : "unseen";
  return operation.op === "write" ? written : `${JSON.stringify(operation.expected)} to ${written}`;
}

/** Returns the value that explains the response: ANYTHING if many values do, and undefined if it needs no value. */
function valueNeededBy(operation: RegisterOperation): Identity | undefined {
  if (operation.op === "write") return undefined;
  if (operation.op === "read") return operation.value;
  return isRefusedSwap(operation) ? ANYTHING : operation.expected;
}

function isReadOnly(operation: RegisterOperation): boolean {
  return operation.op === "read" || (operation.op === "cas" && operation.swapped === false);
}

function describeState(state: RegisterState): string {
  if (state === ANYTHING) return "anything";
  return state === null ? "unset" : JSON.stringify(state);
}
