import { warnOnce } from "@raftkv/protocol/options";
import { setImmediate } from "@raftkv/protocol/timers";

const METHODS = ["if", "then", "else"] as const;
type Method = (typeof METHODS)[number];

/**
 * Records the calls that led to a transaction builder, to detect a program that ignores the result of `txn.if(…)`. A
 * method's result is "dropped" only if all its results on that builder are unused, so a template may have spare
 * variants.
 */
export class TxnStep {
  readonly #from: { readonly step: TxnStep; readonly method: Method } | null;
  /** An entry is true once a result of that method is used, and missing if the method was not called. */
  readonly #isUsed: Partial<Record<Method, boolean>> = {};

  constructor(from: { readonly step: TxnStep; readonly method: Method } | null = null) {
    this.#from = from;
  }

  next(method: Method, addedCount: number): TxnStep {
    if (addedCount > 0) this.#isUsed[method] ??= false;
    return new TxnStep({ step: this, method });
  }

  /** Marks the steps that have led here as used, and returns a method whose result was dropped on the way, if any. */
  use(): Method | undefined {
    let dropped = this.#dropped;
    for (let from = this.#from; from !== null; from = from.step.#from) {
      from.step.#isUsed[from.method] = true;
      dropped ??= from.step.#dropped;
    }
    return dropped;
  }

  /** Warns of a dropped result after this turn, in which the program may still use it. */
  warnSoon(): void {
    setImmediate(() => {
      const method = this.use();
      if (method === undefined) return;
      const message =
        `a transaction lacks what was passed to ${method}(), because the result of that call was dropped. ` +
        `Each step returns a new transaction, so keep it: txn = txn.${method}(…)`;
      warnOnce(["a dropped step"], () => message, "RAFTKV_DROPPED_STEP");
    });
  }

  get #dropped(): Method | undefined {
    return METHODS.find((method) => this.#isUsed[method] === false);
  }
}
