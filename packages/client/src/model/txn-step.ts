import { warnOnce } from "@raftkv/protocol/options";
import { setImmediate } from "@raftkv/protocol/timers";

const METHODS = ["if", "then", "else"] as const;
type Method = (typeof METHODS)[number];

/** The results of one method of one builder. They are numbered from 1, in the order in which they were made. */
interface Results {
  made: number;
  used: number;
  latestUsed: number;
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
    const results = (this.#results[method] ??= { made: 0, used: 0, latestUsed: 0 });
    return new TxnStep({ step: this, results, number: addedCount > 0 ? ++results.made : 0, isUsed: false });
  }

  /** Marks the steps that have led here as used, and returns a method whose results were dropped on the way, if any. */
  use(): Method | undefined {
    let dropped = this.#dropped;
    for (let from = this.#from; from !== null; from = from.step.#from) {
      if (!from.isUsed) from.results.used += 1;
      from.isUsed = true;
      from.results.latestUsed = Math.max(from.results.latestUsed, from.number);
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
    return METHODS.find((method) => isMostlyDropped(this.#results[method]));
  }
}

/** A result after the latest used one is not dropped yet, because a program may commit a prepared list one by one. */
function isMostlyDropped(results: Results | undefined): boolean {
  if (results === undefined) return false;
  const { latestUsed, made, used } = results;
  return (used === 0 ? made : latestUsed - used) > used;
}
