import type { Operation } from "./history.js";
import type { KeyModel, Model } from "./model.js";
import { Search } from "./search.js";
import type { SearchLimit, SearchResult } from "./search.js";
import type { Part } from "./weaken.js";
import { endOf } from "./history.js";
import { weaken } from "./weaken.js";

/**
 * A search builds an order by placing one operation after another. These are limits on how many open (unknown-outcome)
 * operations it may place in a row. A low limit makes the search much cheaper but may hide a valid order, so the limits
 * are tried in turn until a search reaches a verdict.
 */
const OPEN_RUN_LIMITS = [1, 3, Number.POSITIVE_INFINITY];
const QUICK_OPEN_RUN_LIMITS = [1, 3];
/**
 * The budget for phase 1 of `decide`, in search steps per operation. A step is one attempt to place an operation. Most
 * histories need only one or two steps per operation.
 */
const QUICK_STEPS_PER_OPERATION = 50;
const QUICK_STEPS_MIN = 500_000;
/** The numbers of completed operations in a window, which is a slice of the history. Small windows are cheapest. */
const WINDOW_SIZES = [4, 12, 48];
const WINDOW_STEPS = 100_000;

/**
 * Decides whether one key's operations are linearizable, in three phases:
 *   1. Search with few open operations in a row. This usually finds a valid order quickly if one exists.
 *   2. Look for a short slice of the history that is not linearizable by itself. This finds most anomalies quickly.
 *   3. Search exhaustively.
 */
export function decide<O extends Operation, State>(
  operations: readonly O[],
  model: Model<O, State>,
  limit: SearchLimit,
): SearchResult<O> {
  const wholeHistory = { operations, isFromStart: true };
  const quickSteps = Math.min(
    limit.steps,
    Math.max(QUICK_STEPS_MIN, QUICK_STEPS_PER_OPERATION * operations.length),
  );
  const quickSearch = searchPart(wholeHistory, model, { ...limit, steps: quickSteps }, QUICK_OPEN_RUN_LIMITS);
  if (quickSearch.verdict !== "unknown") return quickSearch;
  const windowSearch = findWrongWindow(operations, model, {
    ...limit,
    steps: limit.steps - quickSearch.steps,
  });
  const steps = quickSearch.steps + windowSearch.steps;
  if (windowSearch.window !== null) return { verdict: "not linearizable", steps, order: quickSearch.order };
  const fullSearch = searchPart(wholeHistory, model, { ...limit, steps: limit.steps - steps });
  return { ...fullSearch, steps: steps + fullSearch.steps };
}

/** Searches part of a history once for each of `openRunLimits`, until the verdict is definite. */
export function searchPart<O extends Operation, State>(
  part: Part<O>,
  model: Model<O, State>,
  limit: SearchLimit,
  openRunLimits: readonly number[] = OPEN_RUN_LIMITS,
): SearchResult<O> {
  const keyModel: KeyModel<O, State> = model.forKey(part.operations);
  const initial = part.isFromStart ? keyModel.initial : keyModel.anything;
  let result: SearchResult<O> = { verdict: "unknown", steps: 0, order: [] };
  for (const openRunMax of openRunLimits) {
    const options = { limit: { ...limit, steps: limit.steps - result.steps }, initial, openRunMax };
    const attempt = new Search(keyModel, part.operations, options).run();
    const order = attempt.order.length >= result.order.length ? attempt.order : result.order;
    result = { verdict: attempt.verdict, steps: result.steps + attempt.steps, order };
    if (result.verdict !== "unknown" || result.steps > limit.steps) break;
  }
  return result;
}

/** Returns the first window that is not linearizable by itself, trying the smallest window size first. */
export function findWrongWindow<O extends Operation, State>(
  operations: readonly O[],
  model: Model<O, State>,
  limit: SearchLimit,
): { window: Part<O> | null; steps: number } {
  let steps = 0;
  for (const size of WINDOW_SIZES) {
    for (const window of windows(operations, size)) {
      if (steps > limit.steps) return { window: null, steps };
      const result = searchPart(window, model, { ...limit, steps: WINDOW_STEPS });
      steps += result.steps;
      if (result.verdict === "not linearizable") return { window, steps };
    }
  }
  return { window: null, steps };
}

/**
 * Splits one key's operations into half-overlapping windows of `size` completed operations, oldest first. A window also
 * includes every other operation that may have taken effect during the window, but without its response.
 */
export function* windows<O extends Operation>(operations: readonly O[], size: number): Generator<Part<O>> {
  const completed = operations.filter((operation) => operation.outcome === "ok");
  const open = operations.filter((operation) => operation.outcome === "unknown");
  /**
   * `latestReturns[i]` is the latest return among `completed[0..i]`. If it precedes a window, none of those operations
   * overlap the window.
   */
  const latestReturns: number[] = [];
  for (const operation of completed)
    latestReturns.push(Math.max(latestReturns.at(-1) ?? 0, endOf(operation)));
  for (let from = 0; from < completed.length; from += size >>> 1) {
    const window = completed.slice(from, from + size);
    const begin = (completed[from] as O).call;
    const end = Math.max(...window.map(endOf));
    const overlapping: O[] = [];
    for (let index = from - 1; index >= 0 && (latestReturns[index] as number) >= begin; index -= 1)
      if (endOf(completed[index] as O) >= begin) overlapping.push(completed[index] as O);
    for (let index = from + size; index < completed.length && (completed[index] as O).call <= end; index += 1)
      overlapping.push(completed[index] as O);
    const openSoFar = open.filter((operation) => operation.call <= end);
    const members = [...window, ...openSoFar, ...overlapping.map(weaken)];
    yield { operations: members.sort((a, b) => a.call - b.call), isFromStart: from === 0 };
  }
}
