import { firstIndexWhere } from "./binary-search.js";
import { endOf } from "./history.js";
import type { Operation } from "./history.js";
import type { KeyModel, Model } from "./model.js";
import { findWrongWindow, searchPart } from "./decide.js";
import type { SearchLimit } from "./search.js";
import { cutAt, cutBefore, weaken } from "./weaken.js";
import type { Part } from "./weaken.js";

/** A linearizability violation on one key, reduced to the operations needed to understand it. */
export interface Violation<O extends Operation = Operation> {
  readonly key: string;
  /** The operation whose response first makes the history non-linearizable. */
  readonly at: O;
  /**
   * A set of operations, in call order, whose responses contradict each other no matter when the other operations took
   * effect. If `isMinimal` is true, ignoring any one of these responses removes the contradiction.
   */
  readonly window: readonly O[];
  readonly isMinimal: boolean;
  /**
   * The history position at which the violation begins: the operations from there on are not linearizable, whatever the
   * key held before. Null if the violation depends on the key's initial state.
   */
  readonly since: number | null;
  /** The number of operations from `since` on that are not in `window`. Their responses are ignored. */
  readonly others: number;
  /** The longest valid order that was found. `stateAfter` describes the state that it leads to. */
  readonly placed: readonly O[];
  readonly stateAfter: string;
  /** The operations that could follow `placed` in real time, but whose responses do not fit `stateAfter`. */
  readonly notPlaced: readonly O[];
}

/** The step budget for each phase of an explanation. It does not affect the verdict. */
const EXPLAIN_STEPS = 2_000_000;

/**
 * Narrows a violation down to a few operations. `operations` are one key's non-failed operations in call order. They
 * must be "wrong", which in this file means not linearizable.
 */
export function explain<O extends Operation, State>(
  key: string,
  operations: readonly O[],
  model: Model<O, State>,
  configurations: number,
): Violation<O> {
  const limit = { steps: EXPLAIN_STEPS, configurations };
  const search = new BudgetedSearch(model, limit);
  const wrongPart = findWrongWindow(operations, model, limit).window ?? { operations, isFromStart: true };
  const { part, at } = shortestWrongPrefix(wrongPart, search);
  const trimmedPart = shortestWrongSuffix(part, search);
  const window = minimize(trimmedPart, search);
  // A last search shows how far a valid order gets before `at`. `[1]` keeps it cheap: it places at most one operation
  // of unknown outcome in a row.
  const prefix = cutAt(operations, endOf(at));
  const { order } = searchPart({ operations: prefix, isFromStart: true }, model, limit, [1]);
  const placed = new Set<Operation>(order);
  const unplaced = prefix.filter((operation) => operation.outcome === "ok" && !placed.has(operation));
  const firstUnplacedReturn = Math.min(...unplaced.map(endOf));
  return {
    key,
    at,
    window,
    isMinimal: !search.isInconclusive,
    since: trimmedPart.isFromStart ? null : (window[0]?.call ?? null),
    others: trimmedPart.operations.length - window.length,
    placed: order,
    stateAfter: replay(model.forKey(prefix), order),
    notPlaced: unplaced.filter((operation) => operation.call <= firstUnplacedReturn),
  };
}

/** Runs several searches that share one budget of steps. */
class BudgetedSearch<O extends Operation, State> {
  readonly #model: Model<O, State>;
  readonly #limit: SearchLimit;
  #steps = 0;
  /** True if a search was inconclusive, so the window may not be minimal. */
  isInconclusive = false;

  constructor(model: Model<O, State>, limit: SearchLimit) {
    this.#model = model;
    this.#limit = limit;
  }

  isWrong(part: Part<O>): boolean {
    const limit = { ...this.#limit, steps: this.#limit.steps - this.#steps };
    const { verdict, steps } = searchPart(part, this.#model, limit);
    this.#steps += steps;
    if (verdict === "unknown") this.isInconclusive = true;
    return verdict === "not linearizable";
  }
}

/** Finds the shortest non-linearizable prefix. Binary search works because all longer prefixes fail too. */
function shortestWrongPrefix<O extends Operation, State>(
  whole: Part<O>,
  search: BudgetedSearch<O, State>,
): { part: Part<O>; at: O } {
  const { operations, isFromStart } = whole;
  const answered = operations.filter((operation) => operation.outcome === "ok");
  answered.sort((a, b) => endOf(a) - endOf(b));
  const isWrongAt = (index: number): boolean =>
    search.isWrong({ operations: cutAt(operations, endOf(answered[index] as O)), isFromStart });
  const at = answered[firstIndexWhere(0, answered.length - 1, isWrongAt)] as O;
  return { part: { operations: cutAt(operations, endOf(at)), isFromStart }, at };
}

/** Returns the shortest suffix that is non-linearizable from any state, or the whole part if there is none. */
function shortestWrongSuffix<O extends Operation, State>(
  part: Part<O>,
  search: BudgetedSearch<O, State>,
): Part<O> {
  const calls = part.operations
    .filter((operation) => operation.outcome === "ok")
    .map((operation) => operation.call);
  const suffixFrom = (index: number): Part<O> => ({
    operations: cutBefore(part.operations, calls[index] as number),
    isFromStart: false,
  });
  const last = firstIndexWhere(0, calls.length, (at) => !search.isWrong(suffixFrom(at))) - 1;
  return last < 0 ? part : suffixFrom(last);
}

/** Drops responses as long as the rest stays non-linearizable, in chunks that halve in size (delta debugging). */
function minimize<O extends Operation, State>(part: Part<O>, search: BudgetedSearch<O, State>): O[] {
  const { operations, isFromStart } = part;
  let suspects = new Set<O>(operations.filter((operation) => operation.outcome === "ok"));
  for (let size = suspects.size >>> 1; size >= 1; size >>>= 1) {
    const roundSuspects = [...suspects];
    for (let start = 0; start < roundSuspects.length; start += size) {
      const withoutChunk = new Set(suspects);
      for (const operation of roundSuspects.slice(start, start + size)) withoutChunk.delete(operation);
      const weakened = operations.map((operation) =>
        withoutChunk.has(operation) ? operation : weaken(operation),
      );
      if (withoutChunk.size > 0 && search.isWrong({ operations: weakened, isFromStart }))
        suspects = withoutChunk;
    }
  }
  return [...suspects];
}

function replay<O extends Operation, State>(model: KeyModel<O, State>, order: readonly O[]): string {
  let state = model.initial;
  for (const operation of order) state = model.step(state, operation) ?? state;
  return model.describeState(state);
}
