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
const RUNS = [1, 3, Number.POSITIVE_INFINITY];
const NARROW_RUNS = [1, 3];
/**
 * The budget for phase 1 of `decide`, in search steps per operation. A step is one attempt to place an operation. Most
 * histories need only one or two steps per operation.
 */
const NARROW_STEPS_EACH = 50;
const NARROW_STEPS_MIN = 500_000;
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
  const whole = { operations, isFromStart: true };
  const few = Math.min(limit.steps, Math.max(NARROW_STEPS_MIN, NARROW_STEPS_EACH * operations.length));
  const first = searchPart(whole, model, { ...limit, steps: few }, NARROW_RUNS);
  if (first.verdict !== "unknown") return first;
  const found = findWrongWindow(operations, model, { ...limit, steps: limit.steps - first.steps });
  const steps = first.steps + found.steps;
  if (found.window !== null) return { verdict: "not linearizable", steps, order: first.order };
  const rest = searchPart(whole, model, { ...limit, steps: limit.steps - steps });
  return { ...rest, steps: steps + rest.steps };
}

/** Searches part of a history once for each limit in `runs` (see `RUNS`), until the verdict is definite. */
export function searchPart<O extends Operation, State>(
  part: Part<O>,
  model: Model<O, State>,
  limit: SearchLimit,
  runs: readonly number[] = RUNS,
): SearchResult<O> {
  const keyModel: KeyModel<O, State> = model.forKey(part.operations);
  const initial = part.isFromStart ? keyModel.initial : keyModel.anything;
  let result: SearchResult<O> = { verdict: "unknown", steps: 0, order: [] };
  for (const openRunMax of runs) {
    const options = { limit: { ...limit, steps: limit.steps - result.steps }, initial, openRunMax };
    const next = new Search(keyModel, part.operations, options).run();
    const order = next.order.length >= result.order.length ? next.order : result.order;
    result = { verdict: next.verdict, steps: result.steps + next.steps, order };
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
  const done = operations.filter((operation) => operation.outcome === "ok");
  const open = operations.filter((operation) => operation.outcome === "unknown");
  /**
   * `latest[i]` is the latest return among `done[0..i]`. If it precedes a window, none of those operations overlap it.
   */
  const latest: number[] = [];
  for (const operation of done) latest.push(Math.max(latest.at(-1) ?? 0, endOf(operation)));
  for (let from = 0; from < done.length; from += size >>> 1) {
    const window = done.slice(from, from + size);
    const begin = (done[from] as O).call;
    const end = Math.max(...window.map(endOf));
    const overlapping: O[] = [];
    for (let index = from - 1; index >= 0 && (latest[index] as number) >= begin; index -= 1)
      if (endOf(done[index] as O) >= begin) overlapping.push(done[index] as O);
    for (let index = from + size; index < done.length && (done[index] as O).call <= end; index += 1)
      overlapping.push(done[index] as O);
    const earlier = open.filter((operation) => operation.call <= end);
    const parts = [...window, ...earlier, ...overlapping.map(weaken)];
    yield { operations: parts.sort((a, b) => a.call - b.call), isFromStart: from === 0 };
  }
}
