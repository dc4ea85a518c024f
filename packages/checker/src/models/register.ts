import type { RegisterOperation, Value } from "../history.js";
import { ANYTHING, UNSEEN } from "../model.js";
import type { Identity, KeyModel, Model } from "../model.js";

export type RegisterState = Value | typeof ANYTHING;

/** A register with read, write and compare-and-set. Its initial value is null. */
export const registerModel: Model<RegisterOperation, RegisterState> = {
  name: "register",
  kinds: ["read", "write", "cas"],
  forKey: registerForKey,
};

/**
 * `ANYTHING` is an unknown value, which fits any response. `UNSEEN` stands for all values that no operation observes.
 * The search is pruned by `openClass`, which groups the operations of unknown outcome by their effect, and by `leaves`
 * and `finds`, which give the value after and before an operation. A "look" changes nothing.
 */
function registerForKey(
  operations: readonly RegisterOperation[],
): KeyModel<RegisterOperation, RegisterState> {
  const observedValues = new Set<Value>();
  // A write of a value that no operation observes can usually be ignored. But if some compare-and-set did not swap
  // (`hasFailedSwap`), such a write may explain why, so the search must consider it.
  let hasFailedSwap = false;
  for (const operation of operations) {
    if (operation.op === "cas") {
      observedValues.add(operation.expected);
      if (operation.outcome === "ok" && operation.swapped === false) hasFailedSwap = true;
    } else if (operation.op === "read" && operation.outcome === "ok") {
      observedValues.add(operation.value);
    }
  }
  const identity = (state: RegisterState): Identity =>
    state === ANYTHING || observedValues.has(state) ? state : UNSEEN;
  return {
    initial: null,
    anything: ANYTHING,
    step: stepRegister,
    identity,
    openClass(operation) {
      if (operation.op === "read") return null;
      const isSeen = observedValues.has(operation.value);
      if (!isSeen && !hasFailedSwap) return null;
      const written = isSeen ? JSON.stringify(operation.value) : "unseen";
      return operation.op === "write" ? written : `${JSON.stringify(operation.expected)} to ${written}`;
    },
    leaves: (operation) => identity(operation.value),
    finds(operation) {
      if (operation.op === "write") return undefined;
      if (operation.op === "read") return operation.value;
      return operation.outcome === "ok" && operation.swapped === false ? ANYTHING : operation.expected;
    },
    isLook: (operation) => operation.op === "read" || (operation.op === "cas" && operation.swapped === false),
    describeState: (state) =>
      state === ANYTHING ? "anything" : state === null ? "unset" : JSON.stringify(state),
  };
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
