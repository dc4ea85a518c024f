import { firstIndexWhere } from "./binary-search.js";
import { splitByKey } from "./history.js";
import type { CounterOperation, Increment } from "./history.js";
import { validateHistory } from "./validate.js";

export interface CounterFinding {
  readonly kind: "out of bounds" | "not monotone" | "told twice";
  readonly key: string;
  readonly operation: CounterOperation;
  readonly total: number;
  readonly reason: string;
}

export interface CounterResult {
  readonly ok: boolean;
  readonly findings: readonly CounterFinding[];
  readonly increments: number;
  /** The number of totals returned by reads and increments. A history without any proves nothing and is not `ok`. */
  readonly totals: number;
}

/** A total that a read or an increment returned. `call` and `end` are the operation's positions in the history. */
interface Reading {
  readonly operation: CounterOperation;
  readonly total: number;
  readonly call: number;
  readonly end: number;
  /** The amount that the operation itself added, which the total must include. */
  readonly own: number;
}

/**
 * Checks a counter that starts at 0. An observed total must include every increment acknowledged before the read was
 * called, may include any increment called before the read returned, and must not include failed increments. If all
 * increments are positive, totals must never decrease in real time, and no two increments may return the same total.
 *
 * The check can miss a lost or duplicated increment if a concurrent or unknown-outcome increment explains the total.
 * @throws {HistoryError} the history is malformed or has operations other than `increment` and `total`.
 */
export function checkCounter(history: readonly CounterOperation[]): CounterResult {
  validateHistory(history, ["increment", "total"]);
  const findings: CounterFinding[] = [];
  let increments = 0;
  let totals = 0;
  for (const [key, operations] of splitByKey(history)) {
    const possibleIncrements = operations.filter(
      (operation): operation is Increment => operation.op === "increment" && operation.outcome !== "fail",
    );
    const readings = operations.flatMap(readingOf);
    increments += possibleIncrements.length;
    totals += readings.length;
    checkBounds(key, possibleIncrements, readings, findings);
    if (possibleIncrements.every((increment) => increment.by > 0)) checkOrder(key, readings, findings);
  }
  return { ok: findings.length === 0 && totals > 0, findings, increments, totals };
}

function readingOf(operation: CounterOperation): Reading[] {
  const { total, call, outcome } = operation;
  if (outcome !== "ok" || total === null || operation.return === null) return [];
  return [
    { operation, total, call, end: operation.return, own: operation.op === "increment" ? operation.by : 0 },
  ];
}

function checkBounds(
  key: string,
  possibleIncrements: readonly Increment[],
  readings: readonly Reading[],
  findings: CounterFinding[],
): void {
  const called = new RunningSums(possibleIncrements.map((increment) => [increment.call, increment.by]));
  const acknowledged = new RunningSums(
    possibleIncrements.flatMap((increment) =>
      increment.return === null ? [] : [[increment.return, increment.by] as const],
    ),
  );
  for (const { operation, total, call, end, own } of readings) {
    const certainSums = acknowledged.before(call);
    const possibleSums = called.before(end);
    // The lowest total has only the certain additions and every possible subtraction; the highest has the opposite. The
    // operation's own amount is certain too, but so far it is only among the possible ones.
    const least = certainSums.positive + possibleSums.negative + Math.max(own, 0);
    const most = possibleSums.positive + certainSums.negative + Math.min(own, 0);
    if (total >= least && total <= most) continue;
    const reason = `it must be between ${least} and ${most}: acknowledged before and called by then`;
    findings.push({ kind: "out of bounds", key, operation, total, reason });
  }
}

/** Checks that totals are monotonic and distinct. All increments must be positive. */
function checkOrder(key: string, readings: readonly Reading[], findings: CounterFinding[]): void {
  const byEnd = [...readings].sort((a, b) => a.end - b.end);
  let returnedCount = 0;
  let highestEarlierTotal = 0;
  for (const { operation, total, call, own } of readings) {
    for (; returnedCount < byEnd.length && (byEnd[returnedCount] as Reading).end < call; returnedCount += 1)
      highestEarlierTotal = Math.max(highestEarlierTotal, (byEnd[returnedCount] as Reading).total);
    if (total - own >= highestEarlierTotal) continue;
    const reason = `${highestEarlierTotal} had been told before it was called`;
    findings.push({ kind: "not monotone", key, operation, total, reason });
  }
  // Each increment took the counter from `total - own` to `total`. No two of these intervals may overlap.
  const incrementReadings = readings.filter(({ own }) => own !== 0).sort((a, b) => a.total - b.total);
  for (const [index, { operation, total, own }] of incrementReadings.entries()) {
    const previous = incrementReadings[index - 1];
    if (previous === undefined || total - own >= previous.total) continue;
    const reason = `process ${previous.operation.process} was told ${previous.total} for an increment of its own`;
    findings.push({ kind: "told twice", key, operation, total, reason });
  }
}

interface Sums {
  readonly positive: number;
  readonly negative: number;
}

/** Sums the amounts before a given position in the history, with positive and negative amounts summed separately. */
class RunningSums {
  readonly #positions: number[] = [];
  readonly #sums: Sums[] = [{ positive: 0, negative: 0 }];

  constructor(amounts: readonly (readonly [at: number, by: number])[]) {
    let positive = 0;
    let negative = 0;
    for (const [at, by] of [...amounts].sort((a, b) => a[0] - b[0])) {
      if (by > 0) positive += by;
      else negative += by;
      this.#positions.push(at);
      this.#sums.push({ positive, negative });
    }
  }

  before(position: number): Sums {
    const count = firstIndexWhere(0, this.#positions.length, (at) => this.#positions[at]! >= position);
    return this.#sums[count] as Sums;
  }
}
