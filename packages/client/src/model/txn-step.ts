import { warnOnce } from "@raftkv/protocol/options";
import { setImmediate } from "@raftkv/protocol/timers";

const METHODS = ["if", "then", "else"] as const;
type Method = (typeof METHODS)[number];

/** The results of one method of one builder. They are numbered from 1, in the order in which they were made. */
interface Results {
  made: number;
  used: number;
  highestUsed: number;
  /** Only the transaction that has used a result last judges them, because each further use may clear the suspicion. */
  judge?: TxnStep;
}

interface Origin {
  readonly step: TxnStep;
  readonly results: Results;
  /** The number is 0 if the call added nothing, so that it cannot be missed. */
  readonly number: number;
  isUsed: boolean;
}

/**
 * Records the calls that led to a transaction builder, to detect a program that ignores the result of `txn.if(…)`.
 * That is assumed if more results of one method were dropped than used, so a template may have a spare variant.
 */
export class TxnStep {
  readonly #from: Origin | null;
  readonly #results: Partial<Record<Method, Results>> = {};

  constructor(from: Origin | null = null) {
    this.#from = from;
  }

  next(method: Method, addedCount: number): TxnStep {
    const results = (this.#results[method] ??= { made: 0, used: 0, highestUsed: 0 });
    return new TxnStep({ step: this, results, number: addedCount > 0 ? ++results.made : 0, isUsed: false });
  }

  /** Marks the steps that have led here as used, and returns a method whose results were dropped on the way, if any. */
  use(): Method | undefined {
    for (let from = this.#from; from !== null; from = from.step.#from) {
      const { number, results } = from;
      if (!from.isUsed) results.used += 1;
      from.isUsed = true;
      results.highestUsed = Math.max(results.highestUsed, number);
      results.judge = this;
    }
    return this.#dropped;
  }

  /** Warns of a dropped result after this turn, in which the program may still use it. */
  warnSoon(): void {
    setImmediate(() => {
      const method = this.#dropped;
      if (method === undefined) return;
      const message =
        `a transaction lacks what was passed to ${method}(), because the result of that call was dropped. ` +
        `Each step returns a new transaction, so keep it: txn = txn.${method}(…)`;
      warnOnce(["a dropped step"], () => message, "RAFTKV_DROPPED_STEP");
    });
  }

  get #dropped(): Method | undefined {
    let dropped = this.#droppedAt(this);
    for (let from = this.#from; from !== null; from = from.step.#from) dropped ??= this.#droppedAt(from.step);
    return dropped;
  }

  /** A result after the highest used one is not dropped yet, because a program may commit a prepared list in order. */
  #droppedAt(step: TxnStep): Method | undefined {
    return METHODS.find((method) => {
      const { highestUsed = 0, judge, made = 0, used = 0 } = step.#results[method] ?? {};
      return used === 0 ? made > 0 : judge === this && highestUsed - used > used;
    });
  }
}
