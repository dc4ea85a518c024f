import { decide } from "./decide.js";
import { explain } from "./explain.js";
import type { Violation } from "./explain.js";
import { splitByKey } from "./history.js";
import type { Operation } from "./history.js";
import type { Model } from "./model.js";
import { validateHistory } from "./validate.js";

export interface CheckOptions {
  /** The limit on attempts to place an operation, over all keys. The default of 200 million takes tens of seconds. */
  readonly maxSteps?: number;
  /** The limit on search states cached per key. The default is 2 million, which takes a few hundred megabytes. */
  readonly maxConfigurations?: number;
}

interface Cost {
  readonly operations: number;
  readonly keys: number;
  readonly steps: number;
}

/** `ok` is true only if a valid order was found. A search that hits a limit gives "unknown", which is not a pass. */
export type LinearizabilityResult<O extends Operation = Operation> =
  | (Cost & { readonly ok: true; readonly verdict: "linearizable" })
  | (Cost & {
      readonly ok: false;
      readonly verdict: "not linearizable";
      /** All keys whose operations are certainly not linearizable. */
      readonly wrongKeys: readonly string[];
      /** The violation on one of `wrongKeys`: the key with the fewest operations. */
      readonly violation: Violation<O>;
    })
  | (Cost & { readonly ok: false; readonly verdict: "unknown"; readonly undecidedKeys: readonly string[] });

/**
 * Checks whether the operations have a total order that respects real time and in which the model gives the recorded
 * responses. Keys are checked independently, because linearizability is a local property (Herlihy & Wing).
 * @throws {HistoryError} the history is malformed, or has operations that the model does not support.
 */
export function checkLinearizability<O extends Operation, State>(
  history: readonly O[],
  model: Model<O, State>,
  options: CheckOptions = {},
): LinearizabilityResult<O> {
  validateHistory(history, model.kinds);
  const maxSteps = options.maxSteps ?? 200_000_000;
  const configurations = options.maxConfigurations ?? 2_000_000;
  const byKey = splitByKey(history.filter((operation) => operation.outcome !== "fail"));
  const failures: { key: string; operations: readonly O[] }[] = [];
  const undecidedKeys: string[] = [];
  let steps = 0;
  for (const [key, operations] of byKey) {
    const limit = { steps: maxSteps - steps, configurations };
    const result = decide(operations, model, limit);
    steps += result.steps;
    if (result.verdict === "not linearizable") failures.push({ key, operations });
    else if (result.verdict === "unknown") undecidedKeys.push(key);
  }
  const cost = { operations: history.length, keys: byKey.size, steps };
  failures.sort((a, b) => a.operations.length - b.operations.length);
  const [smallestFailure] = failures;
  if (smallestFailure !== undefined) {
    const violation = explain(smallestFailure.key, smallestFailure.operations, model, configurations);
    const wrongKeys = failures.map(({ key }) => key);
    return { ok: false, verdict: "not linearizable", ...cost, wrongKeys, violation };
  }
  if (undecidedKeys.length > 0) return { ok: false, verdict: "unknown", ...cost, undecidedKeys };
  return { ok: true, verdict: "linearizable", ...cost };
}
